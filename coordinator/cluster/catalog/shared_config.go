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
	settings   []setting // sorted by name
	scripts    []script  // sorted by SHA1
	functions  *Functions
	configured configuredValues // replaced, never modified
	// The epochs of the last settings change, script cache change and script flush.
	settingsEpoch, scriptsEpoch, flushEpoch uint64
}

type setting struct{ name, value string }

type script struct{ sha, body string }

// Setting returns the value of a cluster-wide CONFIG setting.
func (cfg *sharedConfig) Setting(name string) (value string, ok bool) {
	i, ok := cfg.findSetting(name)
	if !ok {
		return "", false
	}
	return cfg.settings[i].value, true
}

// EachSetting calls f for each setting, in order of name.
func (cfg *sharedConfig) EachSetting(f func(name, value string)) {
	for _, v := range cfg.settings {
		f(v.name, v.value)
	}
}

// SettingsEpoch returns the epoch at which a setting last changed.
func (cfg *sharedConfig) SettingsEpoch() uint64 { return cfg.settingsEpoch }

// Script returns the body of the cached script with the given hexadecimal SHA1.
func (cfg *sharedConfig) Script(sha string) (body string, ok bool) {
	i, ok := cfg.findScript(sha)
	if !ok {
		return "", false
	}
	return cfg.scripts[i].body, true
}

// EachScript calls f for each cached script, in order of SHA1.
func (cfg *sharedConfig) EachScript(f func(sha, body string)) {
	for _, v := range cfg.scripts {
		f(v.sha, v.body)
	}
}

// ScriptsEpoch returns the epoch at which the script cache last changed.
func (cfg *sharedConfig) ScriptsEpoch() uint64 { return cfg.scriptsEpoch }

// FlushEpoch returns the epoch at which the script cache was last flushed.
func (cfg *sharedConfig) FlushEpoch() uint64 { return cfg.flushEpoch }

func (cfg *sharedConfig) findSetting(name string) (int, bool) {
	return slices.BinarySearchFunc(cfg.settings, name, func(v setting, name string) int {
		return cmp.Compare(v.name, name)
	})
}

func (cfg *sharedConfig) findScript(sha string) (int, bool) {
	return slices.BinarySearchFunc(cfg.scripts, sha, func(v script, sha string) int { return cmp.Compare(v.sha, sha) })
}

// matchesClaims reports whether the settings have the claimed values; see claimsOf.
func (cfg *sharedConfig) matchesClaims(claims []*troupev1.CatalogSetting) bool {
	return !slices.ContainsFunc(claims, func(c *troupev1.CatalogSetting) bool {
		value, _ := cfg.Setting(string(c.GetName()))
		return !bytes.Equal(digest(c.GetName(), []byte(value)), c.GetValue())
	})
}

func (cfg *sharedConfig) checkValues() error {
	for i, v := range cfg.settings {
		if v.name == "" || i > 0 && v.name <= cfg.settings[i-1].name {
			return fmt.Errorf("setting %q is out of order", v.name)
		}
	}
	for i, v := range cfg.scripts {
		if i > 0 && v.sha <= cfg.scripts[i-1].sha {
			return fmt.Errorf("script %s is out of order", v.sha)
		}
	}
	return checkFunctions(cfg.functions)
}
