package catalog

import "github.com/troupedb/troupe/actors/topology"

// Usage says how full the members are. Sizes are in bytes.
type Usage struct {
	Members []MemberUsage // without the witnesses
	// Headroom and FirstFull are the results of placement.Cluster.Headroom. FirstFull is 0 if they are unknown.
	Headroom  int64
	FirstFull topology.MemberNumber
}

// MemberUsage is the data of a member's shards and in-sync replicas, the data that it has yet to receive, and its
// capacity, which is 0 if it is unknown.
type MemberUsage struct {
	Member                    topology.MemberNumber
	Bytes, Incoming, Capacity int64
}

// Usage returns the usage that a plan would be based on.
func (in *PlanInput) Usage() (u Usage) {
	held, incoming := in.cluster.Held()
	for _, m := range in.cluster.Members {
		u.Members = append(u.Members, MemberUsage{m.Number, held[m.Number], incoming[m.Number], m.Capacity})
	}
	u.Headroom, u.FirstFull = in.cluster.Headroom()
	return u
}
