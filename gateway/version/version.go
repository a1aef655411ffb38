package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"time"
)

// Number is Troupe's version. `troupe version` and INFO show it.
const Number = "0.1.0"

// shortCommit is how many digits name a commit to a person.
const shortCommitLength = 12

// Line is the version with the commit that the program was built from and its date, as
// far as the builder has recorded them.
func Line() string {
	build, _ := debug.ReadBuildInfo() // nil: nothing was recorded
	return fmt.Sprintf("troupe %s (%s), %s %s/%s", Number, describeBuild(build), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// origin tells what a program was built from.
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
		return "module " + module // installed by its address: the version names the commit
	case commit == "":
		return "built without a record of its commit"
	}
	text := "commit " + commit[:min(len(commit), shortCommitLength)]
	if at, err := time.Parse(time.RFC3339, recorded["vcs.time"]); err == nil {
		text += " of " + at.Format(time.DateOnly)
	}
	if recorded["vcs.modified"] == "true" {
		text += ", changed since"
	}
	return text
}
