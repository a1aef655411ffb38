package control

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Headroom says how much more data the cluster can hold.
type Headroom struct {
	// Bytes counts each key once, however many copies it has. It assumes that new keys spread evenly over the slots,
	// and that no shard moves.
	Bytes int64 `json:"bytes"`
	// FirstFull is the node that then reaches its capacity.
	FirstFull topology.MemberNumber `json:"first_full"`
}

// MarkUnplaced sets NoRoom for the shards that lack a replica for which the leader has neither chosen nor planned a
// node. st must be the status of topo, and Planned must be complete.
func (st *ClusterStatus) MarkUnplaced(topo *topology.Topology) {
	// Without enough nodes that are up, memory is not what the shards lack.
	up := 0
	for i := range topo.Members {
		if topo.Members[i].AcceptsShards() {
			up++
		}
	}
	for i := range st.Shards {
		s, a := &st.Shards[i], &topo.Assignments[i]
		if !s.UnderReplicated || !s.Up || s.To != 0 || s.ReturnsTo != 0 {
			continue
		}
		placed := a.Wanted.With(s.InSync...).Len()
		s.NoRoom = placed < min(st.ReplicationFactor, up)-1 &&
			!slices.ContainsFunc(st.Planned, func(m PlannedMove) bool { return m.Shard == i && m.Reason == "repair" })
	}
}
