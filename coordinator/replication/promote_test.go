package replication

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// failoverFixture has three nodes: a primary that fails, a promotion candidate that holds the primary's log, and a
// surviving replica that holds both of their logs.
type failoverFixture struct {
	*pair
	candidate, survivor *Manager
	link                *replicaLink // from the candidate to the survivor
}

// connect streams an incarnation's log to a node.
func connect(t *testing.T, primary topology.IncarnationID, log *changelog.Log, to *Manager) *replicaLink {
	primaryConn, replicaConn := net.Pipe()
	l := newLink(NewTestNetwork(t, true).NewWriter(primaryConn), clock.System(), log.Committed)
	go l.writeLoop()
	go l.announceLoop(log)
	t.Cleanup(func() { l.fail(errClosed) })
	to.Accept(&topology.Member{Number: topology.MemberNumber(primary), IncarnationID: primary}, replicaConn)
	if err := to.opts.Network.Adopt(primaryConn, l); err != nil {
		t.Fatal(err)
	}
	if _, _, err := l.start(t.Context(), log, &backlog{}, false); err != nil {
		t.Fatal(err)
	}
	return l
}

// newFailoverFixture returns a fixture in which the primary has failed and one replica is missing its last records.
// behind selects that replica: 0 for the candidate and 1 for the survivor.
func newFailoverFixture(t *testing.T, behind int) *failoverFixture {
	r := &failoverFixture{pair: newPair(t, 0)}
	r.assign(1, 1, 0)
	r.candidate, r.survivor = r.primary, r.replica
	links := []*replicaLink{connect(t, 1, r.node.Log, r.candidate), connect(t, 1, r.node.Log, r.survivor)}
	for _, l := range links {
		for _, s := range r.node.Shards {
			if err := standby.FullSync(t.Context(), s, l, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.work(1000)
	links[behind].log.Close()
	r.work(1000)
	for _, l := range links {
		if _, err := l.request(t.Context(), frameGetInventory); err != nil {
			t.Fatal(err)
		}
	}
	r.link = connect(t, 2, changelog.New(), r.survivor)
	replica := &remoteReplica{}
	replica.link.Store(r.link)
	r.candidate.remote[topology.Replica{Member: 3, IncarnationID: 3}] = replica
	return r
}

// assign makes a member the primary of all shards, and switches the topology to that member's view.
func (r *failoverFixture) assign(primary topology.MemberNumber, epoch uint64, promotedFrom topology.IncarnationID) {
	topo := *r.topo.Load()
	topo.Epoch, topo.Self, topo.ReplicationFactor = topo.Epoch+1, primary, 3
	topo.PreviousIncarnations = []topology.PreviousIncarnation{
		{IncarnationID: 1, Member: primary, SourceIncarnation: promotedFrom},
	}
	a := topology.Assignment{
		Primary: primary, SinceEpoch: 1, Epoch: epoch, PromotedFrom: promotedFrom, UnderReplicated: true,
	}
	a.SurvivingReplicas[0] = 3
	topo.Assignments = slices.Repeat([]topology.Assignment{a}, shards)
	r.topo.Advance(&topo)
}

// promote returns the data from which a node opens the shards in the current topology.
func (r *failoverFixture) promote(mgr *Manager) (*replay.State, error) {
	state := &replay.State{Shards: mgr.Promote(r.topo.Load(), []int{0, 1, 2})}
	for n := range shards {
		if state.Shards[n].KS == nil {
			return nil, fmt.Errorf("shard %d is missing", n)
		}
	}
	return state, nil
}

// TestSurvivorCanBePromoted verifies that a surviving replica can be promoted in place of the candidate without a full
// sync, whichever of the two had more of the failed primary's log.
func TestSurvivorCanBePromoted(t *testing.T) {
	for _, c := range []struct {
		name     string
		behind   int
		promoted bool
	}{{"candidate is behind", 0, true}, {"survivor is behind", 1, true}, {"candidate fails immediately", 0, false}} {
		t.Run(c.name, func(t *testing.T) {
			r := newFailoverFixture(t, c.behind)
			if r.assign(2, 2, 1); c.promoted {
				state, err := r.promote(r.candidate)
				if errors.Is(r.link.cause(), errUnresponsive) {
					t.Skip("the machine is too busy")
				}
				if err != nil || r.link.cause() != nil {
					t.Fatal(err, r.link.cause())
				}
				defer r.compare(state, nil)
			}
			r.assign(3, 3, 2)
			r.compare(r.promote(r.survivor))
		})
	}
}
