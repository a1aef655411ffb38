package config

import "testing"

// TestIncompleteImport checks that an import counts as incomplete from the start of loading until it reports another
// state, even if it is stopped in between.
func TestIncompleteImport(t *testing.T) {
	const running, stopped = `{"id":"a"}`, ""
	s, node := newStore(t, nil)
	for _, step := range []struct{ name, upstream, state, want string }{
		{"before the first report", running, "", ""},
		{"while loading", running, "a sync 1", "a"},
		{"after loading", running, "a connected 2", ""},
		{"while loading again", running, "a sync 3", "a"},
		{"stopped while loading", stopped, "a sync 3", "a"},
		{"after another import has loaded", `{"id":"b"}`, "b connected 4", ""},
	} {
		if err := s.Adopt([]string{Upstream, step.upstream, UpstreamState, step.state}); err != nil {
			t.Fatal(err)
		}
		if got := node.last.Limits.IncompleteImport; got != step.want {
			t.Errorf("%s: IncompleteImport is %q, want %q", step.name, got, step.want)
		}
	}
}
