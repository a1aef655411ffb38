package placement

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Cluster is the input of all planning. Its methods do not change it, and their results do not depend on the order of
// the members. All sizes are in bytes.
type Cluster struct {
	Members []Member // without the witnesses
	Shards  []Shard
	// Factor is the number of members that should hold each shard, including its primary.
	Factor int
	// Spread is the number of members that should hold the replicas of one primary's shards. It is at least Factor-1.
	Spread int
	// Dense is set if all shards should have the same layout. Spread then has no effect.
	Dense bool
	// MayEvict is set if a repair may make members evict keys, because no missing member is expected back soon.
	MayEvict bool
}

// Member describes a member that can hold shards.
type Member struct {
	Number topology.MemberNumber
	Zone   string
	State  topology.State
	// Restarting is set during a graceful restart. The member then keeps its places whatever its State, but gets no
	// more.
	Restarting bool
	// Forced is set if the shards of a leaving member must move even if no other member has room for them.
	Forced bool
	// Persistent is set if the member keeps its shards on disk.
	Persistent bool
	// Capacity is the memory that the member has for data, or 0 if it is unknown. It determines the member's share.
	Capacity int64
	// Limit is the amount of data beyond which the member refuses writes and replicas, or 0 if there is none.
	Limit int64
	// Evicts is set if the member evicts keys at its limit instead.
	Evicts bool
	// Unmeasured is set if it is not known yet how much room the member has. It is then given no replica.
	Unmeasured bool
	// DiskFull is set if the member cannot store more on its disk.
	DiskFull bool
	// Avoid lists the members that this member has recently been unable to send data to.
	Avoid []topology.MemberNumber
}

// Shard describes a shard as it will be once the changes in progress have finished.
type Shard struct {
	Primary topology.MemberNumber // the shard is an orphan if no member has this number
	// Replicas lists the replicas that the shard should have, without its primary.
	Replicas topology.MemberSet
	// Holders lists the members that have a current copy now, including the primary. Stale lists those with an old
	// copy.
	Holders, Stale topology.MemberSet
	// Source is the member that the shard is moving from, or 0 if it is not moving.
	Source topology.MemberNumber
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

// after returns the cluster as it will be once the steps, which must not be splits, have finished.
func (c Cluster) after(steps ...Step) Cluster {
	c.Shards = slices.Clone(c.Shards)
	for _, m := range slices.Concat(steps...) {
		s := &c.Shards[m.Shard]
		s.Primary, s.Replicas = m.To, m.Replicas
		s.Holders, s.Stale = s.members(), topology.MemberSet{}
	}
	return c
}

// allowingEviction returns the cluster without the limits of the members that evict keys.
func (c Cluster) allowingEviction() Cluster {
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		if m := &c.Members[i]; m.Evicts {
			m.Limit = 0
		}
	}
	return c
}
