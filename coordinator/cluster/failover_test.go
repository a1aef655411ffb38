package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/catalog"
)

func (n *node) setOnSeal(f func(context.Context) (stored uint64, err error)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.onSeal = f
}

func reportStored(position uint64) func(context.Context) (uint64, error) {
	return func(context.Context) (uint64, error) { return position, nil }
}

func refuseSeal(context.Context) (uint64, error) { return 0, errNoReplicas }

// startBalanced starts three voters with four shards each, and pauses balancing.
func startBalanced(t *testing.T) *group {
	t.Helper()
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	g.waitAll("shards", func(n *node) bool { return n.ShardCount() == 4 })
	g.pauseMoves()
	return g
}

func TestFailoverNeedsTheCandidatesReport(t *testing.T) {
	g := startBalanced(t)
	primary, candidate := g.nodes[2], g.nodes[1]
	g.addReplica(primary, candidate)
	candidate.setOnSeal(refuseSeal)
	if err := primary.FailOverTo(testContext(t), candidate.Topology().Self); !errors.Is(err, catalog.NoReport) {
		t.Fatalf("a failover without a report ended with %v", err)
	}
	candidate.setOnSeal(reportStored(120))
	other := g.nodes[0]
	other.setOnSeal(reportStored(100))
	g.addReplica(primary, other)
	g.addReplica(candidate, other)
	shard := primary.shards()[0].Shard
	if err := primary.FailOverTo(testContext(t), candidate.Topology().Self); err != nil {
		t.Fatal(err)
	}
	g.wait("the failover", func() bool { return candidate.Topology().IsLocal(shard) })
	if a := candidate.Topology().Assignments[shard]; a.Cut != 100 || !a.ReplicatedOn(other.asReplica().IncarnationID) {
		t.Errorf("after the failover: %+v", a)
	}
}

func TestInvalidSealsAreRefused(t *testing.T) {
	t.Parallel()
	n := newGroup(t).bootstrap()
	if _, err := n.sealer.handleSeal(testContext(t), transport.From{ID: "other"}, nil); !errors.Is(err, errNotMember) {
		t.Errorf("a seal from a node that is not a member ended with %v", err)
	}
	self := transport.From{ID: n.self.id.ID}
	if _, err := n.sealer.handleSeal(testContext(t), self, []byte{0xff}); !errors.Is(err, errMalformed) {
		t.Errorf("a malformed seal ended with %v", err)
	}
}
