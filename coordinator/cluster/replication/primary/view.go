package primary

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// View is what one topology says about one replica of the local node.
type View struct {
	Epoch uint64 // the topology's epoch
	// Gone is set if the replica is down, or if its incarnation has ended.
	Gone bool
	// Leaving is set if the replica's node is being drained, is quarantined or is about to restart.
	Leaving bool
	// TooSlow is set if the replica must be dropped before its replacement is in sync; see topology.Quarantine.
	TooSlow bool
	// ClusterStopping is set while the whole cluster stops. The catalog then keeps all sets as they are.
	ClusterStopping bool

	// Needed is set if the replica holds or should hold a shard, or should receive one that is moving to the local
	// node.
	Needed bool
	// Awaited is set if a promotion or a move cannot proceed until the catalog has listed or dropped the replica.
	Awaited bool
	// HasStaleCopies is set if the replica is a stale member of any of the local node's shards.
	HasStaleCopies bool

	// Selected holds the shards whose records the replica must receive.
	Selected topology.ShardSet
	// Unconfirmed lists the selected shards that the replica is not known to hold, those with the fewest copies first.
	Unconfirmed []Shard
	// Returning lists the shards to switch over to the replica, because it is their preferred primary or the local node
	// is quarantined.
	Returning []int
}

// Shard describes a shard of the local node that a replica may lack.
type Shard struct {
	Number int
	Epoch  uint64
	// Copies is the size of the shard's in-sync set, and Repair is set if that is less than the replication factor.
	Copies int
	Repair bool
	// Wanted is false if the replica is merely a stale member. It may then catch up, but gets no full sync.
	Wanted bool
	// Preferred is set if the replica is the shard's preferred primary.
	Preferred bool
}

// ViewOf returns what topo says about a replica of the local node.
func ViewOf(topo *topology.Topology, id topology.Replica) View {
	v := View{Epoch: topo.Epoch}
	self, m := topo.LocalMember(), topo.Member(id.Member)
	v.ClusterStopping = self != nil && self.Stop != topology.NotStopping
	if v.Gone = self == nil || m == nil || m.IncarnationID != id.IncarnationID || m.State == topology.Down; v.Gone {
		return v
	}
	v.Leaving = m.State == topology.Leaving || topo.Quarantine.Member == m.Number
	v.TooSlow = topo.Quarantine == topology.Quarantine{Member: m.Number, Forced: true}
	for i := range topo.Assignments {
		a := &topo.Assignments[i]
		if a.Primary == topo.Self {
			v.addShard(i, a, m, topo.ReplicationFactor)
			v.TooSlow = v.TooSlow && !a.Wanted.Contains(m.Number)
			if topo.Quarantine.Member == topo.Self && successor(topo, a) == m.Number {
				v.Returning = append(v.Returning, i)
			}
		}
		if a.MoveTarget == topo.Self && a.MoveReplicas.Contains(m.Number) {
			arriving := i
			if a.SplitAt != 0 {
				arriving = topo.Shards()
			}
			v.Selected.Add(arriving)
			v.Needed, v.Awaited = true, v.Awaited || !self.HasInSyncReplica(m)
		}
	}
	slices.SortStableFunc(v.Unconfirmed, func(a, b Shard) int { return cmp.Compare(a.Copies, b.Copies) })
	return v
}

// successor returns the replica that can take a shard from the local node now, or 0. Shards with the same replicas have
// the same successor, so those of a hub stay together.
func successor(topo *topology.Topology, a *topology.Assignment) topology.MemberNumber {
	ready := a.Replicas().Filter(func(n topology.MemberNumber) bool {
		return topo.Member(n).State == topology.Up && placement.MayHandOff(topo.LocalMember(), topo.Member(n))
	})
	if ready.Len() == 0 || a.PreferredPrimary != 0 || a.Inherited.Len() > 0 {
		return 0
	}
	return slices.Min(ready.Members())
}

// addShard adds one of the local node's shards to the view of the replica m.
func (v *View) addShard(i int, a *topology.Assignment, m *topology.Member, factor int) {
	wanted, stale := a.Wanted.Contains(m.Number) || a.InSync.Contains(m.Number), a.Stale.Contains(m.Number)
	if !wanted && !stale {
		return
	}
	v.Selected.Add(i)
	v.Needed, v.HasStaleCopies = v.Needed || wanted, v.HasStaleCopies || stale
	switch preferred := a.PreferredPrimary == m.Number; {
	case a.AwaitsLinks():
		v.Awaited = v.Awaited || a.Unlinked.Contains(m.Number)
	case !a.IsConfirmedOn(m.Number):
		v.Unconfirmed = append(v.Unconfirmed, Shard{
			Number: i, Epoch: a.Epoch, Copies: a.InSync.Len(), Repair: a.InSync.Len() < factor, Wanted: wanted,
			Preferred: preferred,
		})
	case preferred && m.State == topology.Up && a.Inherited.Len() == 0:
		v.Returning = append(v.Returning, i)
	}
}

// Peers returns the members for which View.Needed is set, unless they are gone. The result may have duplicates.
func Peers(topo *topology.Topology) (members []topology.MemberNumber) {
	for i := range topo.Assignments {
		a := &topo.Assignments[i]
		if a.Primary == topo.Self {
			members = append(members, a.Replicas().With(a.Wanted.Members()...).Members()...)
		}
		if a.MoveTarget == topo.Self {
			members = append(members, a.MoveReplicas.Members()...)
		}
	}
	return members
}
