package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// Three shards of the failed node b have an in-sync replica on c. Each case gives the copies of the fourth.
func TestWaitDependsOnEveryShard(t *testing.T) {
	for _, tc := range []struct {
		replicas     replicas
		reason, want string
	}{
		{replicas{InSync: members{1}}, "failing_over", "replicas on a and c will take over"},
		{replicas{Restored: members{1}}, "awaiting_primary", "have restarted on a"},
		{replicas{Down: members{1}}, "awaiting_primary_or_replica", "First restart a"},
		{replicas{Stale: members{1}}, "stale_replica", "there is none for 1 of its 4 shards"},
		{replicas{}, "no_replica", "removing it empties 1 of its 4 shards"},
	} {
		st := threeNodeStatus(2)
		failSecondNode(st)
		st.Shards[1].ShardReplicas = tc.replicas
		got := waitFor(reporting(st), st.Node(2))
		if got.reason != tc.reason || !strings.Contains(got.advice, tc.want) {
			t.Errorf("%+v: got %+v, want %s with %q", tc.replicas, got, tc.reason, tc.want)
		}
	}
}

func TestSentinelReportsOneNewMaster(t *testing.T) {
	before := &topology.Topology{Members: []topology.Member{
		{Number: 1, Name: "a"}, {Number: 2, ClientPort: 2}, {Number: 3, ClientPort: 3},
	}}
	after := &topology.Topology{Epoch: 1, Members: before.Members,
		Failovers: []topology.Failover{{From: 1, To: 2, Shards: 1}, {From: 1, To: 3, Shards: 2}}}
	const want = "[{+failover-end master a  0} {+switch-master a  0  3}]"
	if got := fmt.Sprint(SentinelEvents(before, after)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
