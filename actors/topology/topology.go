package topology

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/syncutil"
)

// MemberNumber is a small integer that identifies a member for as long as it belongs to the cluster. Numbers start at
// 1, and 0 means no member.
type MemberNumber uint16

// MaxMembers is the largest MemberNumber.
const MaxMembers = 1<<10 - 1

// IncarnationID is the compact number that the catalog assigns to an incarnation, which is one run of a member. IDs
// start at 1, and 0 means none. An ID is reused only after the counter has wrapped around at MaxIncarnationID.
type IncarnationID uint16

// MaxIncarnationID is the largest IncarnationID. Saga IDs reserve 14 bits for it.
const MaxIncarnationID = 1<<14 - 1

// DefaultReplicationFactor is the default of the replication-factor setting, which counts the primary.
const DefaultReplicationFactor = 2

// DefaultReplaceAfter is the default of the replace-after setting: how many seconds the cluster waits for a member to
// return from a graceful restart.
const DefaultReplaceAfter = 60

// DefaultRebalanceOps is the default of the rebalance-min-ops setting: the smallest difference in commands per second
// between two members that causes shards to move. It is about a fifth of what one CPU handles without pipelining.
const DefaultRebalanceOps = 20_000

// MaxReplicationFactor is the maximum number of nodes that store a shard, including its primary.
const MaxReplicationFactor = 5

// MaxReplicaSpread is the maximum of the replica-spread setting.
const MaxReplicaSpread = 16

// Replica identifies an incarnation that follows a primary's log, and holds the data of some or all of its shards.
type Replica struct {
	Member        MemberNumber
	IncarnationID IncarnationID
}

// State is a member's state in the catalog.
type State uint8

// Member states.
const (
	// Up means that the member is renewing its lease.
	Up State = iota
	// Leaving means that the member is up, but accepts no new shards and is moving its existing shards to other
	// members. It is being drained, or is in a graceful restart (see Status.Restarting).
	Leaving
	// Down means that the member's lease has expired. Its shards are unavailable until it returns or they fail over.
	Down
)

var stateNames = [...]string{"up", "leaving", "down"}

func (s State) String() string { return stateNames[s] }

// Member describes a node that belongs to the cluster.
type Member struct {
	Number MemberNumber
	// ID is the node ID that CLUSTER MYID returns: 40 hexadecimal digits.
	ID   string
	Name string
	Zone string
	// Host is the address at which other nodes and clients reach the member.
	Host string
	// The ports for clients, gossip, control messages and peer connections.
	ClientPort, GossipPort, ActorPort, PeerPort int
	Endpoints
	// Incarnation identifies the current run of the member's process, which derives it from its start time. A new value
	// means that the previous in-memory state is gone. It is 0 from a failover until the member rejoins.
	Incarnation uint64
	// IncarnationID is the compact number that the catalog assigned to the same run of the process. Gossip, heartbeats
	// and joins use Incarnation, because a process has no ID until it has joined. Replicas and sagas use the ID. Unlike
	// Incarnation, the ID is not 0 after a failover: the catalog replaces it with an unused one.
	IncarnationID IncarnationID
	Capabilities
	Status
	// LogVersion is the version of the current incarnation's log: the index of the last catalog entry that gave the log
	// a shard, took one away, changed a shard's epoch, added or dropped a replica, or ended or began an incarnation of
	// an in-sync replica. An entry that depends on any of these names the version, and is refused if it has changed.
	LogVersion uint64
	// InSync is the in-sync set of the member's log: the replicas that its current incarnation waits for. Each has
	// stored every committed position of the log, and Assignment.InSync says which shards it holds. An element keeps
	// naming the incarnation that was added, even once that has ended; see HasRestoredReplica. Topologies share the
	// slice, so it is replaced rather than modified.
	InSync []Replica
}

// Endpoints holds a member's client-facing addresses other than Host and ClientPort.
type Endpoints struct {
	// ClusterModePort is the port for cluster-mode clients. If it is 0, they use ClientPort.
	ClusterModePort int
	// ConsolePort is the port of the member's console, or 0 if it has none.
	ConsolePort int
	Announced   Announced
}

// Announced holds the address and ports that are reported to clients instead of the member's own, for example behind
// Docker or NAT. A zero field overrides nothing.
type Announced struct {
	IP, Hostname                         string
	ClientPort, ClusterModePort, TLSPort uint16
}

// AcceptsShards reports whether shards can be assigned to the member.
func (m *Member) AcceptsShards() bool { return m.State == Up && !m.Witness }

// HasInSyncReplica reports whether other is in the in-sync set of m's log, and has not restarted since it was added.
func (m *Member) HasInSyncReplica(other *Member) bool {
	return other.IncarnationID != 0 && slices.Contains(m.InSync, Replica{other.Number, other.IncarnationID})
}

// InSyncReplicaOn returns the element of m's in-sync set that names the given member, or the zero value.
func (m *Member) InSyncReplicaOn(n MemberNumber) Replica {
	if i := slices.IndexFunc(m.InSync, func(r Replica) bool { return r.Member == n }); i >= 0 {
		return m.InSync[i]
	}
	return Replica{}
}

// HasRestoredReplica reports whether other is in m's in-sync set through an earlier incarnation. Its disk still has
// every committed record of m's log, because m commits nothing more until it has dropped that replica.
func (m *Member) HasRestoredReplica(other *Member) bool {
	ref := m.InSyncReplicaOn(other.Number)
	return ref.Member != 0 && ref.IncarnationID != other.IncarnationID
}

// Status is a member's lifecycle state in the catalog.
type Status struct {
	State State
	// Restarting is set during a graceful restart: the member is stopping or has stopped, and will soon return with the
	// same disk. The cluster does not replace it in the meantime.
	Restarting bool
	// BadDisk is set from when the member begins to give up its shards because its disk is full, failing or hung, until
	// it is up again.
	BadDisk bool
	// Stop is the part that the member's incarnation has played in a stop of the whole cluster.
	Stop  StopPhase
	Since int64 // when State last changed, in Unix milliseconds
	// RollbackTo is the position to which the member must roll its log back after a cluster-wide power failure, or 0.
	RollbackTo uint64
}

// StopPhase is the progress of one incarnation through a stop of the whole cluster. It only advances, and a new
// incarnation begins with NotStopping.
type StopPhase uint8

// The phases, in order.
const (
	NotStopping   StopPhase = iota
	StopOrdered             // the catalog has ordered the incarnation to stop
	StopConfirmed           // it has disconnected its clients, and exits once the others have too
)

// Capabilities describes what a member's incarnation supports.
type Capabilities struct {
	// Commands is a bitmap of the command numbers that the member supports.
	Commands string
	// DiskID is the random ID of the member's data directory. It distinguishes the directory that holds the member's
	// shards from an empty replacement. It is 0 if the member keeps its data only in memory.
	DiskID uint64
	// Witness is set if the member votes in the catalog but never holds shards or replicas.
	Witness bool
}

// Assignment records which member is the primary of a shard, and where its data came from.
type Assignment struct {
	Primary MemberNumber
	// Epoch increases whenever the primary or its incarnation changes. No node serves the shard under an older epoch.
	Epoch uint64
	// Origin says how the current epoch began. Whatever raises Epoch also sets it.
	Origin Origin
	// SinceEpoch is the first epoch of the shard's current data. It is less than Epoch if the data has since survived a
	// restart, a split or a failover.
	SinceEpoch uint64
	// SourceMoveID identifies the move or switchover that delivered the data at SinceEpoch. It is 0 if the shard
	// started empty.
	SourceMoveID uint64
	// MoveTarget is the member that the shard is moving to, or 0 if it is not moving.
	MoveTarget MemberNumber
	// MoveID identifies the move in progress, so that frames from an earlier move can be rejected.
	MoveID uint64
	// MoveReplicas lists the replicas that receive the moving data through the target's log. The target accepts data
	// only once it waits for all of them, and a replica that it drops leaves the list.
	MoveReplicas MemberSet
	// SplitAt is 0 unless the move in progress is a split. The slots from SplitAt onward then move to a new shard,
	// whose number is the current number of shards. MoveTarget may be the primary. A cluster runs one split at a time.
	SplitAt int
	// LostAt is when the shard last lost its data because its primary stopped, in Unix milliseconds, or 0 if it never
	// has. LostKeys is the approximate number of keys that it held. Promoting a stale replica also counts as a loss,
	// with LostKeys set to 0.
	LostAt, LostKeys int64
	// LostBefore is the epoch in which the shard last reopened after it may have lost committed records, or 0. The
	// transaction decisions that it stored in earlier epochs can no longer be trusted; see package txn.
	LostBefore uint64
	// InSync is the shard's in-sync set: the members that hold every committed write, including the primary.
	InSync MemberSet
	// Inherited lists the replicas that stayed in InSync at a change of primary, and have not confirmed yet that they
	// have applied the new primary's log to the shard. Until then they may hold it only in their table of copies.
	Inherited MemberSet
	// Unlinked lists the inherited replicas that the new primary does not wait for yet. The primary opens the shard
	// only once each of them has joined the in-sync set of its log, or has been dropped. A shard with an unlinked
	// replica has therefore not changed since its last epoch ended, and all members of InSync have the same copy of it.
	Unlinked MemberSet
	// Wanted lists the replicas that the shard should have, without the primary. The primary syncs those that are not
	// in InSync. Any other replica leaves InSync once the set is full without it.
	Wanted MemberSet
	// Stale lists the members that have left InSync but still have a copy, with the newest copy first. They lack
	// acknowledged writes, so they are promoted only if the shard would otherwise restart empty. The list outlasts
	// changes of primary. It is cleared once InSync is full, and when the shard is moved, split or emptied.
	Stale MemberSet
	// PreferredPrimary is the member that handed the shard off for a graceful restart and will get it back, or 0.
	PreferredPrimary MemberNumber
	// MoveReason is the placement.Reason for the current or most recent move. It is 0 if an operator requested the
	// move.
	MoveReason uint8
}

// IsConfirmedOn reports whether member n is in the in-sync set, and is known to hold the shard in its current epoch.
func (a *Assignment) IsConfirmedOn(n MemberNumber) bool {
	return a.InSync.Contains(n) && !a.Inherited.Contains(n)
}

// NeedsStaleCopy reports whether member n should keep a copy of the shard however old it is, because it is stale or has
// been promoted for such a copy.
func (a *Assignment) NeedsStaleCopy(n MemberNumber) bool {
	return a.Stale.Contains(n) || a.Primary == n && a.Origin.Kind == OriginStaleReplica
}

// Replicas returns the in-sync set without the primary.
func (a *Assignment) Replicas() MemberSet { return a.InSync.Without(a.Primary) }

// AwaitsLinks reports whether the primary may not open the shard yet; see Unlinked.
func (a *Assignment) AwaitsLinks() bool { return a.Unlinked.Len() > 0 }

// IsUnderReplicated reports whether the shard has fewer confirmed replicas than it should have, or none after a
// promotion. An old replica that is being replaced counts until its replacement is in sync.
func (a *Assignment) IsUnderReplicated() bool {
	replicas := a.Replicas().Len()
	return a.Inherited.Len() > 0 || replicas < a.Wanted.Len() || a.Origin.IsPromotion() && replicas == 0
}

// StoredShard identifies the version of a shard that is stored on a disk.
type StoredShard struct {
	Shard int
	// Epoch is the last epoch in which the stored data was current. It is 0 if the data arrived in a move and the node
	// never learned that the move was committed. MoveID then identifies that move.
	Epoch, MoveID uint64
	// Position is where the data ends in the log of that epoch's primary. It is set only for the copies of a join.
	Position uint64
}

// HasData reports whether any version of the shard is stored.
func (s StoredShard) HasData() bool { return s.Epoch != 0 || s.MoveID != 0 }

// Matches reports whether stored, found on the primary's disk, is the shard's current data. If so, no other node can
// have changed the shard since it was stored.
func (a *Assignment) Matches(stored StoredShard) bool {
	if stored.Epoch == 0 {
		return stored.MoveID != 0 && stored.MoveID == a.SourceMoveID
	}
	return a.SinceEpoch <= stored.Epoch && stored.Epoch <= a.Epoch
}

// Topology is an immutable snapshot of the parts of the catalog that routing needs.
type Topology struct {
	*Slots
	// Epoch increases with every change to the catalog, except for a new recovery point.
	Epoch       uint64
	ClusterID   string // 40 hexadecimal digits
	ClusterName string
	// Self is the local node's member number.
	Self        MemberNumber
	Members     []Member     // sorted by number
	Assignments []Assignment // indexed by shard
	// Hub is 0 unless placement is dense. It is then the member that serves the most slots, which are all of them once
	// the shards have gathered.
	Hub MemberNumber
	// SpreadsForMemory is set while shards are leaving a hub that is nearly full. Copying is then not paced.
	SpreadsForMemory bool
	Quarantine       Quarantine
	// MixedVersions is set if the members do not all support the same commands, as happens during a rolling upgrade.
	MixedVersions bool
	// LastIncarnationID is the most recently assigned IncarnationID.
	LastIncarnationID IncarnationID
	// PreviousIncarnations lists the incarnations that have ended but whose data survives on some member.
	PreviousIncarnations []PreviousIncarnation
	// ReplicationFactor is the number of nodes that should store each shard, including the primary.
	ReplicationFactor int
	// ClusterVersion is the cluster version in force, which every member supports. See package clusterversion.
	ClusterVersion uint32
	// Failovers lists the most recent failovers, oldest first.
	Failovers []Failover
	// Losses lists the data losses that no operator has acknowledged, oldest first.
	Losses []Loss
	// Leader is the catalog's Raft leader, or 0 if it is unknown.
	Leader MemberNumber
	// Voters lists the catalog's Raft voters.
	Voters []MemberNumber
}

// Failover records that one member was promoted to primary for another member's shards.
type Failover struct {
	From, To           MemberNumber
	FromName, ToName   string // recorded because either member may since have been removed
	At                 int64  // Unix milliseconds
	UnresponsiveMillis int64  // how long From had been unresponsive, or 0 if unknown
	Shards             int
	Early              bool // From had not been marked down, so it may have kept its catalog lease for a while
}

// PreviousIncarnation maps an ended incarnation to the member that holds its data. That is either the same member,
// restarted from its disk, or the member that was promoted in its place.
type PreviousIncarnation struct {
	IncarnationID IncarnationID
	Member        MemberNumber
	// SourceIncarnation is the failed incarnation whose replicated log holds the data, or 0 if the data is on the
	// member's own disk.
	SourceIncarnation IncarnationID
	// RollbackTo is the position to which this incarnation's log must be rolled back after a cluster-wide power
	// failure, or 0.
	RollbackTo uint64
}

// Member returns the member with the given number, or nil if there is none.
func (t *Topology) Member(n MemberNumber) *Member {
	for i := range t.Members {
		if t.Members[i].Number == n {
			return &t.Members[i]
		}
	}
	return nil
}

// NameOf returns the name by which messages refer to member n.
func (t *Topology) NameOf(n MemberNumber) string {
	if m := t.Member(n); m != nil {
		return m.Name
	}
	return RemovedMemberName
}

// RemovedMemberName stands for the name of a member that has been removed, which the catalog no longer records.
const RemovedMemberName = "a removed node"

// ByID returns the member with the given node ID, or nil if there is none.
func (t *Topology) ByID(id string) *Member {
	for i := range t.Members {
		if t.Members[i].ID == id {
			return &t.Members[i]
		}
	}
	return nil
}

// LacksCommand reports whether member n does not support the command with the given number.
func (t *Topology) LacksCommand(n MemberNumber, command uint16) bool {
	if !t.MixedVersions {
		return false
	}
	m := t.Member(n)
	return m != nil && !m.supportsCommand(command)
}

// AnyLacksCommand reports whether LacksCommand is true for some member.
func (t *Topology) AnyLacksCommand(command uint16) bool {
	return t.MixedVersions && slices.ContainsFunc(t.Members, func(m Member) bool { return !m.supportsCommand(command) })
}

func (m *Member) supportsCommand(command uint16) bool {
	i := int(command / 8)
	return i < len(m.Commands) && m.Commands[i]&(1<<(command%8)) != 0
}

// ByIncarnation returns the member whose current incarnation is id, or nil if that incarnation has ended or is not yet
// known.
func (t *Topology) ByIncarnation(id IncarnationID) *Member {
	for i := range t.Members {
		if t.Members[i].IncarnationID == id && id != 0 {
			return &t.Members[i]
		}
	}
	return nil
}

// IncarnationEnded reports whether incarnation id has ended. Its data may have survived; see Successor. The result is
// false for an incarnation that is newer than this topology.
func (t *Topology) IncarnationEnded(id IncarnationID) bool {
	const half = (MaxIncarnationID + 1) / 2 // IDs wrap around, so compare them modulo the range.
	distance := (id - t.LastIncarnationID) & MaxIncarnationID
	return t.ByIncarnation(id) == nil && (distance == 0 || distance >= half)
}

// LayoutVersion returns a number that increases whenever a shard's primary changes or restarts.
func (t *Topology) LayoutVersion() (sum uint64) {
	for i := range t.Assignments {
		sum += t.Assignments[i].Epoch
	}
	return sum
}

// LocalMember returns the local node's member record, or nil if the node has not joined yet.
func (t *Topology) LocalMember() *Member { return t.Member(t.Self) }

// LocalIncarnation returns the incarnation ID of the local node, or 0 if the node has not joined yet.
func (t *Topology) LocalIncarnation() IncarnationID {
	if self := t.LocalMember(); self != nil {
		return self.IncarnationID
	}
	return 0
}

// ShardCount returns the number of shards for which member n is the primary.
func (t *Topology) ShardCount(n MemberNumber) (shards int) {
	for i := range t.Assignments {
		if t.Assignments[i].Primary == n {
			shards++
		}
	}
	return shards
}

// IsLocal reports whether the local node is the shard's primary. It is false for a shard that is newer than t.
func (t *Topology) IsLocal(shard int) bool {
	return shard < len(t.Assignments) && t.Assignments[shard].Primary == t.Self
}

// AssignmentOf returns a shard's assignment, or the zero value if the shard is newer than t. It must be used instead of
// Assignments for a number that comes from a peer, a log or another topology. The caller must not modify the result.
func (t *Topology) AssignmentOf(shard int) *Assignment {
	if shard >= len(t.Assignments) {
		return &unassigned
	}
	return &t.Assignments[shard]
}

var unassigned Assignment

// SingleNode returns the topology that a node has until it joins, in which it is the primary of every shard.
func SingleNode(slots *Slots) *Topology {
	topo := &Topology{Slots: slots, Epoch: 1, Self: 1, Members: []Member{{Number: 1, IncarnationID: 1}},
		Assignments: make([]Assignment, slots.Shards())}
	for i := range topo.Assignments {
		topo.Assignments[i] = Assignment{Primary: 1, Epoch: 1, InSync: MemberSet{1}}
	}
	return topo
}

// Store holds a node's latest Topology. It is safe for concurrent use.
type Store struct {
	current atomic.Pointer[Topology]
	changes syncutil.Broadcast
}

// NewStore returns a Store that holds topo.
func NewStore(topo *Topology) *Store {
	s := &Store{}
	s.current.Store(topo)
	return s
}

// Load returns the latest topology.
func (s *Store) Load() *Topology { return s.current.Load() }

// Reset stores topo regardless of its epoch. A node uses it to install its initial topology.
func (s *Store) Reset(topo *Topology) {
	s.current.Store(topo)
	s.changes.Notify()
}

// Advance stores topo if it is newer than the current topology, and reports whether it did.
func (s *Store) Advance(topo *Topology) bool {
	for {
		old := s.current.Load()
		if old != nil && old.Epoch >= topo.Epoch {
			return false
		}
		if s.current.CompareAndSwap(old, topo) {
			s.changes.Notify()
			return true
		}
	}
}

// Await blocks until the latest topology satisfies done. The error is the cause of ctx if that is done first.
func (s *Store) Await(ctx context.Context, done func(*Topology) bool) error {
	return s.changes.Await(ctx, func() bool { return done(s.Load()) })
}
