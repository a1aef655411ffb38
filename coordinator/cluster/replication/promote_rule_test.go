package replication

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
)

func TestCopiesThatPromotionAccepts(t *testing.T) {
	base := topology.Base{Log: 7, Position: 100}
	copies := []struct {
		name string
		replay.Shard
	}{
		{"current", replay.Shard{Epoch: 5, Base: topology.Base{Log: 8, Position: 10}}},
		{"at-base", replay.Shard{Epoch: 4, Base: base}},
		{"before-base", replay.Shard{Epoch: 4, Base: topology.Base{Log: 7, Position: 90}}},
		{"outdated", replay.Shard{Epoch: 3, Base: topology.Base{Log: 7, Position: 20}}},
	}
	const (
		complete  = "current at-base"
		truncated = complete + " before-base"
		all       = truncated + " outdated"
	)
	for _, tc := range []struct {
		kind               topology.OriginKind
		replicated         bool
		want, afterRestart string
	}{
		{topology.OriginEmpty, false, complete, truncated},
		{topology.OriginRetained, false, complete, truncated},
		{topology.OriginMoved, false, complete, truncated},
		{topology.OriginSwitchedOver, true, complete, truncated},
		{topology.OriginSwitchedOver, false, complete, truncated},
		{topology.OriginFailedOver, true, complete, truncated},
		{topology.OriginFailedOver, false, "", truncated},
		{topology.OriginStaleReplica, true, all, all},
		{topology.OriginStaleReplica, false, all, all},
	} {
		a := &topology.Assignment{Epoch: 6, SinceEpoch: 5, Origin: topology.Origin{Kind: tc.kind, Base: base}}
		for restarted, want := range map[bool]string{false: tc.want, true: tc.afterRestart} {
			var accepted []string
			for _, c := range copies {
				if chooseCopyRule(tc.kind, restarted, tc.replicated).accepts(a, c.Shard) {
					accepted = append(accepted, c.name)
				}
			}
			if got := strings.Join(accepted, " "); got != want {
				t.Errorf("kind %d, replicated %t, restarted %t: accepted %q, want %q",
					tc.kind, tc.replicated, restarted, got, want)
			}
		}
	}
}
