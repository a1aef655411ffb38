package shard_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
)

// TestVaryingCommandsSaySo: a script's commands run on a copy of its keys only if they come to
// the same there.
func TestVaryingCommandsSaySo(t *testing.T) {
	remaining := []string{"ttl", "pttl"} // which a copy has too
	for _, c := range shard.Commands() {
		for _, row := range slices.Concat(c.Spec.Subs, []*command.Spec{c.Spec}) {
			if slices.Contains(row.Tips, "nondeterministic_output") && row.Flags&command.Nondeterministic == 0 && !slices.Contains(remaining, row.Name) {
				t.Errorf("%s: its output is not deterministic, so its row needs the flag Varies", row.Name)
			}
		}
	}
}

func TestNamesTime(t *testing.T) {
	rows := map[string]*command.Spec{}
	for _, c := range shard.Commands() {
		rows[c.Spec.Name] = c.Spec
	}
	for _, c := range []struct {
		words []string
		want  bool
	}{
		{[]string{"set", "k", "v", "ex", "9"}, false},
		{[]string{"set", "k", "v", "exAt", "9"}, true},
		{[]string{"getex", "k", "pxat", "9"}, true},
		{[]string{"getex", "k", "persist"}, false},
		{[]string{"expireat", "k", "9"}, true},
		{[]string{"expire", "k", "9"}, false},
	} {
		words := [][]byte{}
		for _, w := range c.words {
			words = append(words, []byte(w))
		}
		if got := command.HasAbsoluteTime(rows[c.words[0]].Args, words); got != c.want {
			t.Errorf("%v: %v", c.words, got)
		}
	}
}
