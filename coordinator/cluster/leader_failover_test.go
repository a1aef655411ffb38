package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

func (n *node) setOnSeal(f func(context.Context) (stored uint64, err error)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.onSeal = f
}

func reportStored(position uint64) func(context.Context) (uint64, error) {
	return func(context.Context) (uint64, error) { return position, nil }
}

func ignoreSeal(ctx context.Context) (uint64, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func refuseSeal(context.Context) (uint64, error) { return 0, errNoReplicas }

// startBalanced starts three voters with four shards each, pauses balancing, and makes room for two replicas.
func startBalanced(t *testing.T) *group {
	t.Helper()
	slowtest.Skip(t)
	t.Parallel()
	g := startCluster(t, 3)
	g.waitVoters(3)
	g.autoCommitMoves()
	g.waitAll("shards", func(n *node) bool { return n.ShardCount() == 4 })
	g.pauseMoves()
	if err := g.nodes[0].SetSettings(testContext(t), "replication-factor", "3"); err != nil {
		t.Fatal(err)
	}
	g.waitAll("the placement of the replicas", func(n *node) bool {
		lacksReplica := func(a topology.Assignment) bool { return a.Wanted.Len() < 2 }
		return !slices.ContainsFunc(n.Topology().Assignments, lacksReplica)
	})
	return g
}

func TestFailoverNeedsTheCandidatesReport(t *testing.T) {
	g := startBalanced(t)
	primary, candidate := g.nodes[2], g.nodes[1]
	g.addReplica(primary, candidate)
	candidate.setOnSeal(refuseSeal)
	candidates := []topology.MemberNumber{candidate.Topology().Self}
	if err := primary.FailOverTo(testContext(t), candidates); !errors.Is(err, catalog.NoReport) {
		t.Fatalf("a failover without a report ended with %v", err)
	}
	candidate.setOnSeal(reportStored(120))
	other := g.nodes[0]
	other.setOnSeal(reportStored(100))
	g.addReplica(primary, other)
	g.addReplica(candidate, other)
	shard := primary.shards()[0].Shard
	if err := primary.FailOverTo(testContext(t), candidates); err != nil {
		t.Fatal(err)
	}
	g.wait("the failover", func() bool { return candidate.Topology().IsLocal(shard) })
	if a := candidate.Topology().Assignments[shard]; a.Origin.Cut != 100 ||
		!a.InSync.Contains(other.asReplica().Member) {
		t.Errorf("after the failover: %+v", a)
	}
}

// TestSilentCandidateIsReplaced verifies that another replica is promoted if the best candidate never reports.
func TestSilentCandidateIsReplaced(t *testing.T) {
	g := startBalanced(t)
	primary, silent, other := g.nodes[2], g.nodes[0], g.nodes[1]
	g.addReplica(primary, silent)
	g.addReplica(primary, other)
	g.addReplica(silent, other)
	silent.setOnSeal(ignoreSeal)
	primary.stop()
	g.wait("the failover", func() bool { return other.ShardCount() == 8 })
}

// TestRemovePromotesSilentReplica verifies that an operator can end a failover whose only replica never reports. The
// removal outlasts prerequisiteWait, so it must be retried.
func TestRemovePromotesSilentReplica(t *testing.T) {
	g := startBalanced(t)
	primary, silent, other := g.nodes[2], g.nodes[1], g.nodes[0]
	number, shard := primary.Topology().Self, primary.shards()[0].Shard
	g.addReplica(primary, silent)
	silent.setOnSeal(ignoreSeal)
	primary.stop()
	g.wait("the warning", func() bool { return g.leader().log.contains("failover is delayed") })
	g.waitAll("the node to be down", func(n *node) bool { return n.Topology().Member(number).State == topology.Down })
	if err := other.Remove(testContext(t), number); err != nil {
		t.Fatal(err)
	}
	g.wait("the promotion", func() bool { return silent.Topology().IsLocal(shard) })
	if a := silent.Topology().Assignments[shard]; a.Origin.From == 0 || a.Origin.Cut != 0 || a.LostAt != 0 {
		t.Errorf("after the removal: %+v", a)
	}
}

// TestJoinWaitsForSeal verifies that a restarted member is refused until its previous log is sealed, and then joins.
func TestJoinWaitsForSeal(t *testing.T) {
	g := startBalanced(t)
	n := g.start(g.withDir(g.joiner()))
	replica := g.nodes[0]
	g.addReplica(n, replica)
	restarted := newNode(g.restartOptions(n, true))
	replica.setOnSeal(func(ctx context.Context) (uint64, error) {
		if restarted.log.contains("waiting for this node's previous shards to fail over") {
			return 1, nil
		}
		return ignoreSeal(ctx)
	})
	if err := restarted.boot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	g.add(restarted)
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
