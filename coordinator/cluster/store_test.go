package cluster

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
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
