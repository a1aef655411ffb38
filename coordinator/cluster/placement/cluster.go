package placement

import "github.com/troupedb/troupe/actors/topology"

// Cluster is the input of all planning. Its methods do not change it, and their results do not depend on the order of
// the members. All sizes are in bytes.
type Cluster struct {
	Members []Member // without the witnesses
	Shards  []Shard
	// Factor is the number of members that should hold each shard, including its primary.
	Factor int
}

// Member describes a member that can hold shards.
type Member struct {
	Number topology.MemberNumber
	Zone   string
	State  topology.State
	// Persistent is set if the member keeps its shards on disk.
	Persistent bool
	// Capacity is the memory that the member has for data, or 0 if it is unknown. It determines the member's share.
	Capacity int64
}

// Shard describes a shard as it will be once the changes in progress have finished.
type Shard struct {
	Primary topology.MemberNumber // the shard is an orphan if no member has this number
	// Replicas lists the replicas that the shard should have, without its primary.
	Replicas topology.MemberSet
	// FirstSlot and Slots are the shard's range, which must not be empty.
	FirstSlot int
	Slots     int64
	// Load is the size of the shard's data, or 0 if it is unknown.
	Load int64
	// OpsPerSec is the shard's command rate.
	OpsPerSec int64
	// Pinned prevents any change to the shard.
	Pinned bool
	// Oversized is set if the shard holds too much data, and Hot if it uses too much of a CPU core.
	Oversized, Hot bool
	// DataMedian and OpsMedian are the slots at which a split would about halve the shard's data and its commands. Each
	// is 0 if no such slot is known.
	DataMedian, OpsMedian int
}

// members returns the shard's primary, followed by its replicas.
func (s *Shard) members() topology.MemberSet {
	return topology.NewMemberSet(s.Primary).With(s.Replicas.Members()...)
}
