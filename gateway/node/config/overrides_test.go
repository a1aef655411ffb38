package config

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/config/conf"
)

func TestRemovedOverrideRestoresOwnValue(t *testing.T) {
	s, node := newStore(t, map[string]string{"maxmemory": "500"})
	adopt := func(want string, pairs ...string) {
		t.Helper()
		if err := s.AdoptAll(pairs); err != nil {
			t.Fatal(err)
		}
		if got := get(s, "maxmemory", "timeout"); got != want {
			t.Errorf("with the overrides %q: got %s, want %s", pairs, got, want)
		}
	}
	adopt("maxmemory=100 timeout=3", "maxmemory", "100", "timeout", "3")
	want := Origin{Name: "maxmemory", Value: "100", Own: "500", Overridden: true}
	if !slices.Contains(s.Origins(), want) {
		t.Errorf("%+v is missing from %+v", want, s.Origins())
	}
	adopt("maxmemory=500 timeout=3", "timeout", "3")
	if node.last.Limits.MaxMemory != 500 || s.Overridden("maxmemory") || !s.Overridden("timeout") {
		t.Errorf("the limits are %+v, and the origins are %+v", node.last.Limits, s.Origins())
	}
	if err := s.Rewrite(func([]conf.Change) error { return nil }); err != nil {
		t.Fatal(err)
	}
	adopt("maxmemory=500 timeout=3") // The file now has the value.
}

func TestRemovable(t *testing.T) {
	s, _ := newStore(t, nil)
	if names, err := s.Removable(bytes.Fields([]byte("LUA-TIME-LIMIT busy-reply-threshold"))); err != "" ||
		!slices.Equal(names, []string{"busy-reply-threshold"}) {
		t.Errorf("got %q, %q", names, err)
	}
	for _, name := range []string{
		"nothing", LastSave, "loglevel", "databases", "requirepass", "replication-factor", "auto-split",
		"appendfsync",
	} {
		if _, err := s.Removable(bytes.Fields([]byte("timeout " + name))); !strings.Contains(string(err), name) {
			t.Errorf("%s: got %q", name, err)
		}
	}
}
