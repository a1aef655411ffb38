package shard_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
)

// TestNondeterministicCommandsAreFlagged verifies that commands with nondeterministic output have the Nondeterministic
// flag. Scripts rely on the flag, because they may run a command on a copy of its key only if the result is the same.
func TestNondeterministicCommandsAreFlagged(t *testing.T) {
	exempt := []string{"ttl", "pttl"} // a copy has the same time to live
	for _, c := range shard.Commands() {
		for _, spec := range slices.Concat(c.Spec.Subs, []*command.Spec{c.Spec}) {
			if slices.Contains(spec.Tips, "nondeterministic_output") && spec.Flags&command.Nondeterministic == 0 &&
				!slices.Contains(exempt, spec.Name) {
				t.Errorf("%s has nondeterministic output, so its spec needs the Nondeterministic flag", spec.Name)
			}
		}
	}
}

func TestHasAbsoluteTime(t *testing.T) {
	specs := map[string]*command.Spec{}
	for _, c := range shard.Commands() {
		specs[c.Spec.Name] = c.Spec
	}
	for _, c := range []struct {
		args []string
		want bool
	}{
		{[]string{"set", "k", "v", "ex", "9"}, false},
		{[]string{"set", "k", "v", "exAt", "9"}, true},
		{[]string{"getex", "k", "pxat", "9"}, true},
		{[]string{"getex", "k", "persist"}, false},
		{[]string{"expireat", "k", "9"}, true},
		{[]string{"expire", "k", "9"}, false},
	} {
		args := [][]byte{}
		for _, w := range c.args {
			args = append(args, []byte(w))
		}
		if got := command.HasAbsoluteTime(specs[c.args[0]].Args, args); got != c.want {
			t.Errorf("HasAbsoluteTime(%v) = %v", c.args, got)
		}
	}
}
