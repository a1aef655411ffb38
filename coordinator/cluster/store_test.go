package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
)

// A node that discards its catalog may then join a cluster with a different number of shards.
func TestTopologyFollowsShardCountAfterReset(t *testing.T) {
	self := catalog.Member{RaftID: 1, Member: topology.Member{
		ID: newID(), Name: "a", Host: "127.0.0.1", Incarnation: 1, ClientPort: 1, GossipPort: 2, ActorPort: 3,
		PeerPort: 4,
	}}
	s := newStore(self.ID)
	for _, shards := range []int{4, 8} {
		s.reset()
		s.mutate(func(state *catalog.State) {
			entry := catalog.NewBootstrap(newID(), "test", topology.EvenSlots(shards), self, 1)
			if err := state.Apply(1, entry.Encode()).Err(); err != nil {
				t.Fatal(err)
			}
		})
		if got := s.topology().Slots.Shards(); got != shards {
			t.Errorf("the slots are divided among %d shards, want %d", got, shards)
		}
	}
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, done := newStore(newID()), make(chan error, 2)
		ctx, cancel := context.WithCancelCause(t.Context())
		for _, leader := range []uint64{1, 2} {
			go func() { done <- s.Await(ctx, func() bool { return s.raftStatus().Leader == leader }) }()
		}
		synctest.Wait()
		s.setStatus(consensus.Status{Leader: 1})
		if err := <-done; err != nil {
			t.Errorf("after the change: %v", err)
		}
		cancel(errStopped)
		if err := <-done; !errors.Is(err, errStopped) {
			t.Errorf("after the cancellation: %v", err)
		}
	})
}
