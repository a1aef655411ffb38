package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// sharedConfig holds the cluster-wide CONFIG settings, scripts and functions.
type sharedConfig struct {
	settings  []setting // sorted by name
	scripts   []script  // sorted by SHA1
	functions *Functions
	// The epochs of the last settings change, script cache change and script flush.
	settingsEpoch, scriptsEpoch, flushEpoch uint64
}

type setting struct{ name, value string }

type script struct{ sha, body string }

// Setting returns the value of a cluster-wide CONFIG setting.
func (l *sharedConfig) Setting(name string) (value string, ok bool) {
	i, ok := l.findSetting(name)
	if !ok {
		return "", false
	}
	return l.settings[i].value, true
}

// EachSetting calls f for each setting, in order of name.
func (l *sharedConfig) EachSetting(f func(name, value string)) {
	for _, v := range l.settings {
		f(v.name, v.value)
	}
}

// SettingsEpoch returns the epoch at which a setting last changed.
func (l *sharedConfig) SettingsEpoch() uint64 { return l.settingsEpoch }

// Script returns the body of the cached script with the given hexadecimal SHA1.
func (l *sharedConfig) Script(sha string) (body string, ok bool) {
	i, ok := l.findScript(sha)
	if !ok {
		return "", false
	}
	return l.scripts[i].body, true
}

// EachScript calls f for each cached script, in order of SHA1.
func (l *sharedConfig) EachScript(f func(sha, body string)) {
	for _, v := range l.scripts {
		f(v.sha, v.body)
	}
}

// ScriptsEpoch returns the epoch at which the script cache last changed.
func (l *sharedConfig) ScriptsEpoch() uint64 { return l.scriptsEpoch }

// FlushEpoch returns the epoch at which the script cache was last flushed.
func (l *sharedConfig) FlushEpoch() uint64 { return l.flushEpoch }

func (l *sharedConfig) findSetting(name string) (int, bool) {
	return slices.BinarySearchFunc(l.settings, name, func(v setting, name string) int {
		return cmp.Compare(v.name, name)
	})
}

func (l *sharedConfig) findScript(sha string) (int, bool) {
	return slices.BinarySearchFunc(l.scripts, sha, func(v script, sha string) int { return cmp.Compare(v.sha, sha) })
}

// checkClaims compares the digests of the settings that a node expects with the cluster's values, and returns a refusal
// if any differs.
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
