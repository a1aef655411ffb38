package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// library has the values of CONFIG that hold for the whole cluster, its scripts and its functions.
type sharedConfig struct {
	settings  []setting // by name
	scripts   []script  // by sha
	functions *Functions
	// The epochs of their last changes.
	settingsEpoch, scriptsEpoch, flushEpoch uint64
}

type setting struct{ name, value string }

type script struct{ sha, body string }

// Setting returns a value of CONFIG that holds for the whole cluster.
func (l *sharedConfig) Setting(name string) (value string, ok bool) {
	i, ok := l.findSetting(name)
	if !ok {
		return "", false
	}
	return l.settings[i].value, true
}

// EachSetting calls f with all settings in the order of names.
func (l *sharedConfig) EachSetting(f func(name, value string)) {
	for _, v := range l.settings {
		f(v.name, v.value)
	}
}

// SettingsEpoch returns the epoch of the last change of a setting.
func (l *sharedConfig) SettingsEpoch() uint64 { return l.settingsEpoch }

// Script returns the body of a script of the library by its SHA1 in hexadecimal.
func (l *sharedConfig) Script(sha string) (body string, ok bool) {
	i, ok := l.findScript(sha)
	if !ok {
		return "", false
	}
	return l.scripts[i].body, true
}

// EachScript calls f with all scripts in the order of digests.
func (l *sharedConfig) EachScript(f func(sha, body string)) {
	for _, v := range l.scripts {
		f(v.sha, v.body)
	}
}

// ScriptsEpoch returns the epoch of the last change of the library.
func (l *sharedConfig) ScriptsEpoch() uint64 { return l.scriptsEpoch }

// FlushEpoch returns the epoch of the last flush of the library.
func (l *sharedConfig) FlushEpoch() uint64 { return l.flushEpoch }

func (l *sharedConfig) findSetting(name string) (int, bool) {
	return slices.BinarySearchFunc(l.settings, name, func(v setting, name string) int { return cmp.Compare(v.name, name) })
}

func (l *sharedConfig) findScript(sha string) (int, bool) {
	return slices.BinarySearchFunc(l.scripts, sha, func(v script, sha string) int { return cmp.Compare(v.sha, sha) })
}

// differs refuses settings of a node that joins if the cluster has other values.
func (l *sharedConfig) checkClaims(node string, claims []*troupev1.CatalogSetting) Refusal {
	for _, c := range claims {
		switch value, _ := l.Setting(string(c.GetName())); {
		case bytes.Equal(digest(node, c.GetName(), []byte(value)), c.GetValue()):
		case value == "":
			return SettingMissing
		default:
			return SettingDiffers
		}
	}
	return Accepted
}

func (l *sharedConfig) checkValues() error {
	for i, v := range l.settings {
		if v.name == "" || i > 0 && v.name <= l.settings[i-1].name {
			return fmt.Errorf("setting %q is out of order", v.name)
		}
	}
	for i, v := range l.scripts {
		if i > 0 && v.sha <= l.scripts[i-1].sha {
			return fmt.Errorf("script %s is out of order", v.sha)
		}
	}
	return checkFunctions(l.functions)
}
