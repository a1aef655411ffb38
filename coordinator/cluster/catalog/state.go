package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// Member extends topology.Member with state that only the catalog needs.
type Member struct {
	topology.Member
	// RaftID identifies the member in the catalog's Raft group.
	RaftID uint64
	// Leaving is set if the member was asked to leave. It remains set while the member is down.
	Leaving          bool
	forced           bool        // an operator has ordered the member to leave even if its shards do not fit elsewhere
	livenessEpoch    uint64      // the epoch at which the member last went down or came up
	pastIncarnations []uint64    // oldest first
	durableOffset    uint64      // the member's journal was once durable up to this offset
	lostTailAt       uint64      // see lostTailAfterJoin
	committed        uint64      // the disk of a replica has shown that the member's log is committed this far
	resumedFrom      LogPosition // see resumedFromAfterJoin
}

// shard is a shard's assignment and its last known key count.
type shard struct {
	topology.Assignment
	keys        int64
	staleCopies staleCopies
}

// State is the catalog's replicated state. It starts empty, and is changed by Apply, Restore and Recover. All of its
// lists have a deterministic order, so equal states produce equal snapshots. It is not safe for concurrent use.
type State struct {
	applied   uint64 // index of the last applied entry
	epoch     uint64
	term      uint64 // the latest leader's term; Down and Up entries from other terms are refused
	clusterID string // empty until the cluster is bootstrapped
	// origin is the cluster's original ID if it has been recovered, and empty otherwise.
	origin      string
	recoveries  uint32
	clusterName string
	memberList
	incarnationHistory
	slots  *topology.Slots // the ranges of the shards; nil until the cluster is bootstrapped
	shards []shard
	// replicatedEpoch is the last epoch in which a replica was reported to have gained a shard or joined an in-sync
	// set.
	replicatedEpoch uint64
	sharedConfig
	lossLog
	paused     bool
	mode       placement.Mode
	quarantine quarantine
	requests   requestLog
	upstream   *Upstream
	// peakDataNodes is the largest number of data nodes that a join has resulted in.
	peakDataNodes uint32
	// clusterVersion is the cluster version in force. See package clusterversion.
	clusterVersion uint32
}

// New returns an empty catalog.
func New() *State { return &State{} }

// Epoch returns the number of changes so far.
func (s *State) Epoch() uint64 { return s.epoch }

// Applied returns the index of the last applied entry.
func (s *State) Applied() uint64 { return s.applied }

// Term returns the term of the latest Lead entry.
func (s *State) Term() uint64 { return s.term }

// Cluster returns the cluster's ID and name, which are empty before bootstrap.
func (s *State) Cluster() (id, name string) { return s.clusterID, s.clusterName }

// Origin returns the cluster's original ID and how many times the cluster has been recovered. Each recovery assigns a
// new ID.
func (s *State) Origin() (id string, recoveries int) {
	return cmp.Or(s.origin, s.clusterID), int(s.recoveries)
}

// Shards returns the number of shards.
func (s *State) Shards() int { return len(s.shards) }

// Slots returns the mapping from slots to shards, or nil before bootstrap.
func (s *State) Slots() *topology.Slots { return s.slots }

// Assignment returns the assignment of shard i.
func (s *State) Assignment(i int) topology.Assignment { return s.shards[i].Assignment }

// Paused reports whether balancing moves are paused.
func (s *State) Paused() bool { return s.paused }

// ShardCount returns the number of shards for which member n is the primary.
func (s *State) ShardCount(n topology.MemberNumber) (count int) {
	for i := range s.shards {
		if s.shards[i].Primary == n {
			count++
		}
	}
	return count
}

// slotCount returns the number of slots in member n's shards.
func (s *State) slotCount(n topology.MemberNumber) (slots int) {
	for i := range s.shards {
		if _, count := s.slots.Range(i); s.shards[i].Primary == n {
			slots += count
		}
	}
	return slots
}

// Topology returns a routing snapshot of the state for the node with ID self. leader and voters are Raft IDs.
func (s *State) Topology(self string, leader uint64, voters []uint64) *topology.Topology {
	topo := &topology.Topology{
		Slots: s.slots, Epoch: s.epoch, ClusterID: s.clusterID, ClusterName: s.clusterName,
		LastIncarnationID: s.lastIncarnationID, PreviousIncarnations: s.previous, Failovers: s.failovers,
		ReplicationFactor: s.ReplicationFactor(), ClusterVersion: s.clusterVersion, Losses: s.losses,
		Hub: s.hub(), SpreadsForMemory: s.mode == placement.ModeSpreadForMemory, Quarantine: s.quarantine.Quarantine,
		Members: make([]topology.Member, len(s.members)), Assignments: make([]topology.Assignment, len(s.shards)),
	}
	// An incarnation that was failed over never runs again, so its version must not restrict the other members.
	running := s.find(func(m *Member) bool { return m.Incarnation != 0 })
	for i := range s.members {
		m := &s.members[i]
		topo.Members[i] = m.Member
		topo.MixedVersions = topo.MixedVersions || m.Incarnation != 0 && m.Commands != running.Commands
		if m.ID == self {
			topo.Self = m.Number
		}
		if m.RaftID == leader {
			topo.Leader = m.Number
		}
		if slices.Contains(voters, m.RaftID) {
			topo.Voters = append(topo.Voters, m.Number)
		}
	}
	for i := range s.shards {
		topo.Assignments[i] = s.shards[i].Assignment
	}
	return topo
}
