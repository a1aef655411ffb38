package coordinator

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A node that replaces two failed incarnations at once responds on behalf of each only after reading that incarnation's
// log, which may hold votes.
func TestTwoSimultaneousFailovers(t *testing.T) {
	f, _ := newPeerFixture(t)
	topo := *f.node.Env.Topology.Load()
	topo.Epoch++
	topo.PreviousIncarnations = []topology.PreviousIncarnation{{IncarnationID: 7, Member: 1, ResolvedAs: 7,
		SourceIncarnation: 7},
		{IncarnationID: 8, Member: 1, ResolvedAs: 8, SourceIncarnation: 8}}
	f.node.ApplyTopology(&topo, nil)
	responds := func(p topology.IncarnationID) bool {
		return f.sagas.HandleRequest(&engine.SagaRequest{Kind: engine.RequestAbort, Saga: 2, Attempt: 1, To: p}) != nil
	}
	for _, incarnation := range []topology.IncarnationID{0, 7} {
		txns, err := NewRecoveredTxns(incarnation, &replay.State{})
		if err != nil {
			t.Fatal(err)
		}
		if txns.RestoreParticipants(f.sagas); responds(7) != (incarnation == 7) || responds(8) {
			t.Errorf("after reading the log of %d, the node responds for 7: %v, for 8: %v",
				incarnation, responds(7), responds(8))
		}
	}
	if f.sagas.AdoptWithoutVotes(8); !responds(8) {
		t.Error("no response on behalf of an incarnation that was adopted before the restart")
	}
}

// A checkpoint may start before all of the previous incarnation's shards are open. It must include the recovered
// outcomes, because the log that precedes the checkpoint is deleted.
func TestOutcomesAreRestoredBeforeShardsOpen(t *testing.T) {
	f, _ := newPeerFixture(t)
	id := changelog.Saga{ID: uint64(sagaOf(2, 1)), Attempt: 1}
	txns, err := NewRecoveredTxns(0, &replay.State{
		Shards: map[int]replay.Shard{localShard: {}}, Outcomes: []replay.Outcome{{Saga: id, Committed: true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if txns.RestoreParticipants(f.sagas); len(f.sagas.Outcomes()) != 1 {
		t.Errorf("got outcomes %v", f.sagas.Outcomes())
	}
}
