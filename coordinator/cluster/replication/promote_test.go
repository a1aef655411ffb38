package replication

import (
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// failoverFixture has a primary that fails, which is incarnation 1, and two replicas of its log.
type failoverFixture struct {
	*pair
	replicas [2]*Manager // incarnations 2 and 3
	links    [2]*replicaLink
}

// connect streams an incarnation's log to a node, whose replica starts over.
func connect(t *testing.T, primary topology.IncarnationID, log *changelog.Log, to *Manager) *replicaLink {
	primaryConn, replicaConn := net.Pipe()
	l := newLink(newTestWriter(t, primaryConn), 2, clock.System(), log.Committed)
	for n := range shards {
		l.filter.Carry(n)
	}
	go l.writeLoop()
	go l.announceLoop(log)
	t.Cleanup(func() { l.fail(errClosed) })
	to.Accept(&topology.Member{Number: topology.MemberNumber(primary), IncarnationID: primary}, replicaConn)
	if err := to.opts.Network.Adopt(primaryConn, l); err != nil {
		t.Fatal(err)
	}
	if _, err := l.request(t.Context(), requestRelease); err != nil {
		t.Fatal(err)
	}
	l.Enqueue([]byte{frameReset})
	if err := l.stream(log, &backlog{}, endOfLog, 0); err != nil {
		t.Fatal(err)
	}
	return l
}

// newFailoverFixture returns a fixture in which both replicas have applied the whole log.
func newFailoverFixture(t *testing.T) *failoverFixture {
	f := &failoverFixture{pair: newPair(t, 0)}
	f.replicas = [2]*Manager{f.primary, f.replica}
	f.work(1000)
	f.node.ResolveAll(true) // A snapshot waits for locked keys.
	for i, mgr := range f.replicas {
		f.links[i] = connect(t, 1, f.node.Log, mgr)
		for _, s := range f.node.Shards {
			if err := mirror.FullSync(t.Context(), s, f.links[i], nil, false); err != nil {
				t.Fatal(err)
			}
		}
	}
	f.work(1000)
	for i, l := range f.links {
		if _, err := l.request(t.Context(), requestInventory); err != nil {
			t.Fatal(err)
		}
		if err := l.makeSynchronous(f.node.Log); err != nil {
			t.Fatal(err)
		}
		f.replicas[i].Promote(f.topo.Load(), nil)
	}
	return f
}

// failOver returns the topology that a node sees after the log failed has been cut and its shards have gone to the next
// incarnation. Member numbers equal incarnation IDs.
func (f *failoverFixture) failOver(
	self topology.MemberNumber, failed topology.IncarnationID, cut uint64,
) *topology.Topology {
	topo := *f.topo.Load()
	topo.Epoch, topo.Self, topo.ReplicationFactor, topo.LastIncarnationID = topo.Epoch+1, self, 3, 3
	topo.Members = []topology.Member{{Number: 2, IncarnationID: 2}, {Number: 3, IncarnationID: 3}}[failed-1:]
	a := topology.Assignment{
		Primary: topology.MemberNumber(failed + 1), SinceEpoch: 1, Epoch: uint64(failed) + 1,
		Origin: topology.Origin{Kind: topology.OriginFailedOver, From: failed, Cut: cut},
	}
	a.InSync = topology.NewMemberSet(a.Primary, 3)
	topo.Assignments = slices.Repeat([]topology.Assignment{a}, shards)
	f.topo.Advance(&topo)
	return &topo
}

// promote returns the data from which a node opens all shards.
func promote(mgr *Manager, topo *topology.Topology) (*replay.State, error) {
	state := &replay.State{Shards: mgr.Promote(topo, []int{0, 1, 2})}
	for n := range shards {
		if state.Shards[n].KS == nil {
			return nil, fmt.Errorf("shard %d is missing", n)
		}
	}
	return state, nil
}

// TestReportersEndAtTheCut verifies that the replicas of a failed primary hold identical data, whichever of them had
// received more of the log. The survivor's copy must still be usable if the new primary fails before it opens a shard.
func TestReportersEndAtTheCut(t *testing.T) {
	for behind := range 2 {
		f := newFailoverFixture(t)
		f.links[behind].fail(errClosed)
		for last := f.node.Log.Last(); f.node.Log.Last() == last; {
			f.work(1000)
		}
		if _, err := f.links[1-behind].request(t.Context(), requestDiskTrouble); err != nil {
			t.Fatal(err)
		}
		var stored [2]uint64
		for i, mgr := range f.replicas {
			var err error
			if stored[i], _, err = mgr.Seal(t.Context(), 1, 0); err != nil {
				t.Fatal(err)
			}
		}
		if stored[behind] >= stored[1-behind] {
			t.Fatalf("replica %d should be behind, but the positions are %v", behind, stored)
		}

		connect(t, 2, changelog.New(), f.replicas[1])
		first, err := promote(f.replicas[0], f.failOver(2, 1, stored[behind]))
		f.replicas[1].Promote(f.failOver(3, 1, stored[behind]), nil)
		second, secondErr := promote(f.replicas[1], f.failOver(3, 2, 0))
		if err = errors.Join(err, secondErr); err != nil {
			t.Fatal(err)
		}
		for n := range shards {
			a, b := first.Shards[n], second.Shards[n]
			want := topology.Base{Log: 1, Position: stored[behind]}
			if diff := a.KS.FirstDifference(b.KS, math.MaxInt); diff != "" || a.Base != want || b.Base != want {
				t.Errorf("replica %d was behind: shard %d ends at %v and %v: %s", behind, n, a.Base, b.Base, diff)
			}
		}
		first.Close()
		second.Close()
	}
}

// TestSealStopsCommits verifies that a primary commits nothing that a sealed replica receives, until the log has a new
// version.
func TestSealStopsCommits(t *testing.T) {
	f := newFailoverFixture(t)
	reported, _, err := f.replicas[0].Seal(t.Context(), 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.workUntil("the log to grow", func() bool { return f.node.Log.Last() > reported })
	for _, l := range f.links { // A response follows the acknowledgements of all earlier frames.
		if _, err := l.request(t.Context(), requestDiskTrouble); err != nil {
			t.Fatal(err)
		}
	}
	if committed := f.node.Log.Committed(); committed > reported {
		t.Errorf("the log is committed up to %d, beyond the reported position %d", committed, reported)
	}

	topo := *f.topo.Load()
	topo.Members = slices.Clone(topo.Members)
	topo.Members[0].LogVersion++
	f.replicas[0].Promote(&topo, nil)
	f.awaitCommit()
	if _, _, err := f.replicas[0].Seal(t.Context(), 1, 0); !errors.Is(err, errNotSealed) {
		t.Errorf("sealing an obsolete version: got %v, want %v", err, errNotSealed)
	}
}

// TestUnusableReplicaDoesNotReport verifies that a replica cannot be promoted once it knows that its data is wrong.
func TestUnusableReplicaDoesNotReport(t *testing.T) {
	f := newFailoverFixture(t)
	r := f.replicas[0].findLocal(1)
	r.whenIdle(func() { r.fail(errDiverged) })
	if _, _, err := f.replicas[0].Seal(t.Context(), 1, 0); !errors.Is(err, errDiverged) {
		t.Errorf("got %v, want %v", err, errDiverged)
	}
}
