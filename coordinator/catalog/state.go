package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Member is a member as the catalog knows it.
type Member struct {
	topology.Member
	// RaftID is its identity in the catalog's group.
	RaftID uint64
	// Leaving: it was told to leave, even if it is down now.
	Leaving          bool
	livenessEpoch    uint64   // the epoch at which it went down or came up last
	pastIncarnations []uint64 // earlier incarnations, the latest last
	inSyncVersion    uint64   // the epoch at which Copies changed last
}

// shard is a shard's assignment, and how many keys it was last known to have.
type shard struct {
	topology.Assignment
	keys int64
}

// State is the catalog. It starts empty, and only Apply and Restore change it. All its lists are sorted, so
// that equal states have equal snapshots.
type State struct {
	applied   uint64 // index of the last entry
	epoch     uint64
	term      uint64 // of the newest leader, whose word counts
	clusterID string // "": not bootstrapped
	// origin is the identity with which the cluster was founded, if it was recovered since.
	origin      string
	recoveries  uint32
	clusterName string
	memberList
	incarnationHistory
	shards []shard
	sharedConfig
	lossLog
	paused bool
	// clusterVersion is the cluster version in force. See ClusterVersion.
	clusterVersion uint32
}

// New returns an empty catalog.
func New() *State { return &State{} }

// Epoch returns the number of changes so far.
func (s *State) Epoch() uint64 { return s.epoch }

// Applied returns the index of the last entry.
func (s *State) Applied() uint64 { return s.applied }

// Term returns the term of the last leader that has opened one.
func (s *State) Term() uint64 { return s.term }

// Cluster returns the cluster's identity and name, "" before there is one.
func (s *State) Cluster() (id, name string) { return s.clusterID, s.clusterName }

// Origin returns the identity with which the cluster was founded, and how often it was
// recovered since, each time under another identity.
func (s *State) Origin() (id string, recoveries int) {
	return cmp.Or(s.origin, s.clusterID), int(s.recoveries)
}

// Shards returns the number of shards.
func (s *State) Shards() int { return len(s.shards) }

// Assignment returns the assignment of a shard.
func (s *State) Assignment(i int) topology.Assignment { return s.shards[i].Assignment }

// Paused tells whether moves for even numbers or loads are stopped.
func (s *State) Paused() bool { return s.paused }

// Owned returns how many shards a member has.
func (s *State) ShardCount(n topology.MemberNumber) (count int) {
	for i := range s.shards {
		if s.shards[i].Primary == n {
			count++
		}
	}
	return count
}

// Directory returns the state as a directory, for the node with this identity. leader and voters are raft ids.
// slots must have the catalog's number of shards.
func (s *State) Topology(slots *topology.Slots, self string, leader uint64, voters []uint64) *topology.Topology {
	if slots.Shards() != len(s.shards) {
		panic("catalog: a directory of another number of shards")
	}
	d := &topology.Topology{
		Slots: slots, Epoch: s.epoch, ClusterID: s.clusterID, ClusterName: s.clusterName, LastIncarnationID: s.lastIncarnationID, PreviousIncarnations: s.previous, Failovers: s.failovers,
		ReplicationFactor: s.ReplicationFactor(), ClusterVersion: s.clusterVersion, Losses: s.losses,
		Members: make([]topology.Member, len(s.members)), Assignments: make([]topology.Assignment, len(s.shards)),
	}
	// A process that has failed over never runs again, so its version must not disable anything for the others.
	running := s.find(func(m *Member) bool { return m.Incarnation != 0 })
	for i := range s.members {
		m := &s.members[i]
		d.Members[i] = m.Member
		d.MixedVersions = d.MixedVersions || m.Incarnation != 0 && m.Commands != running.Commands
		if m.ID == self {
			d.Self = m.Number
		}
		if m.RaftID == leader {
			d.Leader = m.Number
		}
		if slices.Contains(voters, m.RaftID) {
			d.Voters = append(d.Voters, m.Number)
		}
	}
	for i := range s.shards {
		d.Assignments[i] = s.shards[i].Assignment
	}
	return d
}
