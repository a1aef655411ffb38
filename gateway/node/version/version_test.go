package version

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestDescribeBuild(t *testing.T) {
	stamped := func(modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-20261130091030-46ddf5e0de9a"},
			Settings: []debug.BuildSetting{
				{Key: "vcs.revision", Value: "46ddf5e0de9a78c568058438dcb4912a774b5c92"},
				{Key: "vcs.time", Value: "2026-11-30T09:10:30Z"},
				{Key: "vcs.modified", Value: modified},
			}}
	}
	for _, c := range []struct {
		build *debug.BuildInfo
		want  string
	}{
		{stamped("false"), "commit 46ddf5e0de9a of 2026-11-30"},
		{stamped("true"), "commit 46ddf5e0de9a of 2026-11-30, modified"},
		{&debug.BuildInfo{Main: debug.Module{Version: "v0.2.0"}}, "module v0.2.0"},
		{&debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, "unknown commit"},
		{nil, "unknown commit"},
	} {
		if got := describeBuild(c.build); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
	if line := Line(); !strings.HasPrefix(line, "troupe "+Number+" (") {
		t.Errorf("Line() = %q, want it to start with the program name and version %s", line, Number)
	}
}
