package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// TestHeirsHaveHolders: with three copies, one partner of each member has the other as its own partner, however the members are spread
// over zones. Else the copies would not outlive two failures in a row.
func TestReplicasAreChained(t *testing.T) {
	const zones, most = 5, 5 // members in each
	layouts := 1
	for range zones {
		layouts *= most + 1
	}
	for layout := range layouts {
		var members []topology.Member
		var sizes []int
		for zone, rest := 0, layout; zone < zones; zone, rest = zone+1, rest/(most+1) {
			sizes = append(sizes, rest%(most+1))
			for range sizes[zone] {
				members = append(members, topology.Member{Number: topology.MemberNumber(len(members) + 1), Zone: fmt.Sprint(zone), Status: topology.Status{State: topology.Up}})
			}
		}
		for _, m := range members {
			p := Replicas(members, m.Number, 2)
			if len(p) == 2 && !slices.Contains(Replicas(members, p[0], 2), p[1]) && !slices.Contains(Replicas(members, p[1], 2), p[0]) {
				t.Fatalf("zones of %v: member %d has the partners %v, and neither has the other", sizes, m.Number, p)
			}
		}
	}
}

// changing is a cluster whose members add and drop copies as their shells do.
type ringSim struct{ topology.Topology }

// step makes a member add a partner, or drop one, and tells whether it has.
func (c *ringSim) step(self, other topology.MemberNumber) bool {
	c.Self = self
	me, replica, wanted := c.LocalMember(), c.Member(other), Replicas(c.Members, self, c.ReplicationFactor-1)
	at := topology.Replica{Member: other, IncarnationID: replica.IncarnationID}
	ready := !slices.ContainsFunc(wanted, func(n topology.MemberNumber) bool { return !me.HasInSyncReplica(c.Member(n)) })
	switch free := slices.Index(me.InSync[:], topology.Replica{}); {
	case slices.Contains(wanted, other) && !me.HasInSyncReplica(replica) && free >= 0:
		me.InSync[free] = at
	case !slices.Contains(wanted, other) && me.HasInSyncReplica(replica) && CanDropReplica(&c.Topology, replica, ready):
		me.InSync[slices.Index(me.InSync[:], at)] = topology.Replica{}
	default:
		return false
	}
	return true
}

// settle makes steps in a random order until there are none, and calls check after each.
func (c *ringSim) settle(random *rand.Rand, check func()) {
	n := len(c.Members)
	for more := true; more; {
		more = slices.ContainsFunc(random.Perm(n*n), func(i int) bool { return c.step(topology.MemberNumber(1+i/n), topology.MemberNumber(1+i%n)) })
		check()
	}
}

// hasHolder tells whether one copy of m has a copy at another one.
func (c *ringSim) hasChain(m *topology.Member) bool {
	return slices.ContainsFunc(c.Members, func(first topology.Member) bool {
		return m.HasInSyncReplica(&first) && slices.ContainsFunc(c.Members, func(second topology.Member) bool {
			return m.HasInSyncReplica(&second) && first.HasInSyncReplica(&second)
		})
	})
}

// TestRingTakesMembersIn: while members come into the ring each of the others has an heir with a holder, in whichever order
// copies are filled. In the end all have their partners and no others, also where the catalog counts no further copy.
func TestRingKeepsChainsWhileMemberJoins(t *testing.T) {
	for seed := range uint64(600) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := ringSim{topology.Topology{ReplicationFactor: 3 + int(seed%3)}}
		n := c.ReplicationFactor + 1 + random.IntN(4)
		joiner := topology.MemberNumber(1 + random.IntN(n))
		for i := 1; i <= n; i++ {
			c.Members = append(c.Members, topology.Member{Number: topology.MemberNumber(i), IncarnationID: topology.IncarnationID(i), Status: topology.Status{State: topology.Up}})
		}
		c.Member(joiner).State = topology.Down
		c.settle(random, func() {})
		c.Member(joiner).State, c.Member(joiner).InSync = topology.Up, [topology.MaxReplicationFactor - 1]topology.Replica{}
		c.settle(random, func() {
			for _, m := range c.Members {
				if m.Number != joiner && !c.hasChain(&m) {
					t.Fatalf("seed %d: member %d has the copies %v, and none has a holder", seed, m.Number, m.InSync)
				}
			}
		})
		for _, m := range c.Members {
			wanted := Replicas(c.Members, m.Number, c.ReplicationFactor-1)
			if slices.ContainsFunc(c.Members, func(o topology.Member) bool { return m.HasInSyncReplica(&o) != slices.Contains(wanted, o.Number) }) {
				t.Fatalf("seed %d: member %d ends with the copies %v, not %v", seed, m.Number, m.InSync, wanted)
			}
		}
	}
}
