package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"time"
)

// Number is Troupe's version. `troupe version` and INFO show it.
const Number = "0.1.0"

// CapaTroupe is the capability with which an import announces that it reads every format, and that it stops at a
// command that it does not know. Other servers ignore it.
const CapaTroupe = "troupe"

// ValkeyRelease is the newest release of Valkey whose format Troupe reads and writes.
const ValkeyRelease = "9.1.0"

// shortCommitLength is the number of hex digits shown of a commit hash.
const shortCommitLength = 12

// Line returns a one-line version string, which includes the commit and its date if the build recorded them.
func Line() string {
	build, _ := debug.ReadBuildInfo() // nil if there is no build information
	return fmt.Sprintf("troupe %s (%s), %s %s/%s",
		Number, describeBuild(build), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// describeBuild describes the source that the program was built from.
func describeBuild(build *debug.BuildInfo) string {
	if build == nil {
		build = &debug.BuildInfo{}
	}
	recorded := map[string]string{}
	for _, s := range build.Settings {
		recorded[s.Key] = s.Value
	}
	commit := recorded["vcs.revision"]
	switch module := build.Main.Version; {
	case commit == "" && module != "" && module != "(devel)":
		return "module " + module // built by go install; the module version identifies the commit
	case commit == "":
		return "unknown commit"
	}
	text := "commit " + commit[:min(len(commit), shortCommitLength)]
	if at, err := time.Parse(time.RFC3339, recorded["vcs.time"]); err == nil {
		text += " of " + at.Format(time.DateOnly)
	}
	if recorded["vcs.modified"] == "true" {
		text += ", modified"
	}
	return text
}

// Redis is the Redis version that the node reports to clients.
const Redis = "8.8.0"

// First is Troupe's first version. COMMAND DOCS reports it as the version that introduced the TROUPE commands.
const First = "0.1.0"
