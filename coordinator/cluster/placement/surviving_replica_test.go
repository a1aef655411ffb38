package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestReplicasAreChained verifies that with a replication factor of three, one of each member's two replicas replicates
// to the other, for any distribution of members across zones. Otherwise the data could not survive two consecutive
// failovers.
func TestReplicasAreChained(t *testing.T) {
	slowtest.Skip(t)
	const zones, maxPerZone = 5, 5 // up to 5 members in each of 5 zones
	layouts := 1
	for range zones {
		layouts *= maxPerZone + 1
	}
	for layout := range layouts {
		var members []topology.Member
		var sizes []int
		for zone, rest := 0, layout; zone < zones; zone, rest = zone+1, rest/(maxPerZone+1) {
			sizes = append(sizes, rest%(maxPerZone+1))
			for range sizes[zone] {
				members = append(members, topology.Member{Number: topology.MemberNumber(len(members) + 1),
					Zone: fmt.Sprint(zone), Status: topology.Status{State: topology.Up}})
			}
		}
		for _, m := range members {
			replicas := Replicas(members, m.Number, 2)
			if len(replicas) == 2 && !slices.Contains(Replicas(members, replicas[0], 2), replicas[1]) &&
				!slices.Contains(Replicas(members, replicas[1], 2), replicas[0]) {
				t.Fatalf("zone sizes %v: member %d has replicas %v, and neither replicates to the other",
					sizes, m.Number, replicas)
			}
		}
	}
}

// ringSim is a cluster whose members add and drop replicas as the real replication layer does.
type ringSim struct{ topology.Topology }

// step makes the member self add or drop other as a replica, and reports whether it did either.
func (c *ringSim) step(self, other topology.MemberNumber) bool {
	c.Self = self
	local, replica, wanted := c.LocalMember(), c.Member(other), Replicas(c.Members, self, c.ReplicationFactor-1)
	ref := topology.Replica{Member: other, IncarnationID: replica.IncarnationID}
	ready := !slices.ContainsFunc(wanted, func(n topology.MemberNumber) bool {
		return !local.HasInSyncReplica(c.Member(n))
	})
	switch free := slices.Index(local.InSync[:], topology.Replica{}); {
	case slices.Contains(wanted, other) && !local.HasInSyncReplica(replica) && free >= 0:
		local.InSync[free] = ref
	case !slices.Contains(wanted, other) && local.HasInSyncReplica(replica) &&
		CanDropReplica(&c.Topology, replica, ready):
		local.InSync[slices.Index(local.InSync[:], ref)] = topology.Replica{}
	default:
		return false
	}
	return true
}

// settle takes steps in random order until none is possible, and calls check after each.
func (c *ringSim) settle(random *rand.Rand, check func()) {
	n := len(c.Members)
	for progressed := true; progressed; {
		progressed = slices.ContainsFunc(random.Perm(n*n), func(i int) bool {
			return c.step(topology.MemberNumber(1+i/n), topology.MemberNumber(1+i%n))
		})
		check()
	}
}

// hasChain reports whether one of m's replicas replicates to another.
func (c *ringSim) hasChain(m *topology.Member) bool {
	return slices.ContainsFunc(c.Members, func(first topology.Member) bool {
		return m.HasInSyncReplica(&first) && slices.ContainsFunc(c.Members, func(second topology.Member) bool {
			return m.HasInSyncReplica(&second) && first.HasInSyncReplica(&second)
		})
	})
}

// TestRingKeepsChainsWhileMemberJoins adds a member to the ring, with full syncs finishing in random order. All
// existing members must keep a chained pair of replicas throughout. In the end each member must have exactly its
// selected replicas, even if its in-sync set was full.
func TestRingKeepsChainsWhileMemberJoins(t *testing.T) {
	slowtest.Skip(t)
	for seed := range uint64(600) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := ringSim{topology.Topology{ReplicationFactor: 3 + int(seed%3)}}
		n := c.ReplicationFactor + 1 + random.IntN(4)
		joiner := topology.MemberNumber(1 + random.IntN(n))
		for i := 1; i <= n; i++ {
			c.Members = append(c.Members, topology.Member{Number: topology.MemberNumber(i),
				IncarnationID: topology.IncarnationID(i), Status: topology.Status{State: topology.Up}})
		}
		c.Member(joiner).State = topology.Down
		c.settle(random, func() {})
		c.Member(joiner).State, c.Member(joiner).InSync = topology.Up, [topology.MaxReplicationFactor -
			1]topology.Replica{}
		c.settle(random, func() {
			for _, m := range c.Members {
				if m.Number != joiner && !c.hasChain(&m) {
					t.Fatalf("seed %d: member %d has replicas %v, and none replicates to another",
						seed, m.Number, m.InSync)
				}
			}
		})
		for _, m := range c.Members {
			wanted := Replicas(c.Members, m.Number, c.ReplicationFactor-1)
			if slices.ContainsFunc(c.Members, func(o topology.Member) bool {
				return m.HasInSyncReplica(&o) != slices.Contains(wanted, o.Number)
			}) {
				t.Fatalf("seed %d: member %d ended with replicas %v, want %v", seed, m.Number, m.InSync, wanted)
			}
		}
	}
}
