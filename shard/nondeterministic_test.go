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
