package topology

import (
	"slices"
	"sync/atomic"
)

// Number is a member's small number, from 1 on, which stays its own as long as it
// is a member. 0 is nobody.
type MemberNumber uint16

// MaxMembers bounds the numbers.
const MaxMembers = 1<<10 - 1

// Process is the number of a member's process, from 1 on: another one at each start, and
// nobody else's before MaxProcess others have started. 0 is none.
type IncarnationID uint16

// MaxProcess bounds the numbers of processes: identities of sagas have 14 bits for one.
const MaxIncarnationID = 1<<14 - 1

// DefaultCopies is how many processes are to have a shard's data where the setting `copies` was never set.
const DefaultReplicationFactor = 2

// DefaultReplaceAfter is for how many seconds a member that rests is waited for where the setting `replace-after` was never set.
const DefaultReplaceAfter = 60

// DefaultRebalanceOps is by how many commands a second two members must differ before shards move for that, where the setting
// `rebalance-min-ops` was never set. It is about a fifth of what a processor runs without pipelines.
const DefaultRebalanceOps = 20_000

// MaxCopies is how many processes can have a shard's data at most, its owner's included.
const MaxReplicationFactor = 5

// Copy is a process that has all of another one's log, and so the data of its shards.
type Replica struct {
	Member        MemberNumber
	IncarnationID IncarnationID
}

// State is what the catalog says of a member.
type State uint8

// The states of a member.
const (
	// Up: it renews its lease.
	Up State = iota
	// Leaving: up, and to be given no shards; those it has move away.
	Leaving
	// Down: its lease has run out. Its shards serve nobody until it is up again.
	Down
)

var stateNames = [...]string{"up", "leaving", "down"}

func (s State) String() string { return stateNames[s] }

// Member is a node of the cluster.
type Member struct {
	Number MemberNumber
	// ID is its identity, 40 hexadecimal digits, as CLUSTER MYID shows it.
	ID   string
	Name string
	Zone string
	// Host is the address that others, clients too, reach it at.
	Host string
	// The ports of clients, gossip, control messages and streams of the data path.
	ClientPort, GossipPort, ActorPort, PeerPort int
	Endpoints
	// Incarnation is another at each start of its process: what was in memory of
	// the last one is gone.
	Incarnation uint64
	// Process is the catalog's number for Incarnation.
	IncarnationID IncarnationID
	Capabilities
	Status
	// Copies are those of the log of its present process that are in sync: each has all that was ever called safe, but
	// for Bare shards. Behind the last there are zero values.
	InSync [MaxReplicationFactor - 1]Replica
	// Stale lists the replicas that have left Copies and still have data, the most recent first, followed by zero
	// values. They lack acknowledged writes, so they are promoted only if the shards would otherwise restart empty.
	Stale [MaxReplicationFactor - 1]Replica
}

// Endpoints is where clients find a member, besides its Host and ClientPort.
type Endpoints struct {
	// SlotsPort is where clients find a node of a Redis Cluster; 0: it has no
	// such port, and is one at ClientPort.
	ClusterModePort int
	// ConsolePort is the port of the member's console, or 0 if it has none.
	ConsolePort int
	Announced   Announced
}

// Announced is what clients are told in place of a member's own address and ports, as behind Docker or NAT. Zero values
// replace nothing.
type Announced struct {
	IP, Hostname                         string
	ClientPort, ClusterModePort, TLSPort uint16
}

// Takes tells whether the member can be given shards.
func (m *Member) AcceptsShards() bool { return m.State == Up && !m.Witness }

// Copied tells whether the process of another member has a copy of m's log that is in sync.
func (m *Member) HasInSyncReplica(other *Member) bool {
	return other.IncarnationID != 0 && slices.Contains(m.InSync[:], Replica{other.Number, other.IncarnationID})
}

// HasStaleReplica reports whether the process of another member is one of m's stale replicas.
func (m *Member) HasStaleReplica(other *Member) bool {
	return other.IncarnationID != 0 && slices.Contains(m.Stale[:], Replica{other.Number, other.IncarnationID})
}

// Standing is what the catalog says of a member, and since when.
type Status struct {
	State State
	// Resting: its process is ending or has ended, and another one comes soon, with the same disk. So others keep its place.
	Restarting bool
	Since      int64 // Unix milliseconds
	// StoredAt is the member whose disk has all of the log of this one's process, though the process that got it has ended; 0: none.
	DiskReplica MemberNumber
	// Rewind is the position at which the log of its process is to be cut off, as the cluster has lost its power; 0: nowhere.
	TruncateAt uint64
}

// Abilities are what a member's process can do.
type Capabilities struct {
	// Commands are the numbers of those that it knows, a bit each.
	Commands string
	// Disk is the number of the folder in which the data of its shards outlives it: a random one, so that an
	// empty folder is told from it. 0: the data ends with the process.
	DiskID uint64
	// Witness: it votes in the catalog, and never has shards or copies.
	Witness bool
}

// Assignment says which member has a shard.
type Assignment struct {
	Primary MemberNumber
	// Epoch grows with every change of the owner. Nobody serves the shard under
	// an older one.
	Epoch uint64
	// Since is the epoch at which the owner got the shard. It is less than Epoch if the owner's
	// process has ended since then, and the data was on its disk.
	SinceEpoch uint64
	// Brought is the move that brought the shard's data at that time, 0: it began empty.
	SourceMoveID uint64
	// To is the member that the shard is moving to, 0: it is not moving.
	MoveTarget MemberNumber
	// MoveID is the number of the move under way. Frames of an earlier one have another.
	MoveID uint64
	// LostAt is when the shard last lost its data, as its owner's process ended, in Unix
	// milliseconds; 0: never. LostKeys is about how many keys it had.
	LostAt, LostKeys int64
	// StaleEpoch is the epoch in which a stale replica last became the primary, or 0.
	StaleEpoch uint64
	// Taken is the process whose log the owner's process has a copy of, which has the shard's data; 0: it has the data in
	// another way. Since and Brought are then those of the process that was taken over.
	PromotedFrom IncarnationID
	// Bare tells that copies of the owner's log may lack the shard's data. It is true after the owner has taken it over,
	// until they were given it.
	UnderReplicated bool
	// Holders are the copies that have a Bare shard all the same, and zero values.
	SurvivingReplicas [MaxReplicationFactor - 1]IncarnationID
	// Lender is the member that has lent the shard for the time of its rest, 0: none has.
	PreferredPrimary MemberNumber
	// Why is the placement.Reason of the move under way, or of the last one. 0: somebody has asked for it.
	MoveReason uint8
}

// HandedOver tells whether the owner has the shard from another one that has stopped to serve it, and whose log it had a copy
// of. Taken is that one's process then, which may run.
func (a *Assignment) FromSwitchover() bool { return a.PromotedFrom != 0 && a.SinceEpoch == a.Epoch }

// FromStaleReplica reports whether the primary was a stale replica until this epoch. Such a replica may lack the
// shard entirely.
func (a *Assignment) FromStaleReplica() bool { return a.StaleEpoch != 0 && a.StaleEpoch == a.Epoch }

// In tells whether the shard is in the copy of its owner's log that a process has.
func (a *Assignment) ReplicatedOn(replica IncarnationID) bool {
	return !a.UnderReplicated || slices.Contains(a.SurvivingReplicas[:], replica)
}

// Kept is what a disk has of a shard.
type StoredShard struct {
	Shard int
	// Epoch is the last one under which the shard had this data. It is 0 if Move brought the data, and
	// the node did not hear that the move was committed.
	Epoch, MoveID uint64
}

// IsIn tells whether the data that the owner's disk has is the shard's. No other node can have changed it since.
func (a *Assignment) Matches(k StoredShard) bool {
	if k.Epoch == 0 {
		return k.MoveID != 0 && k.MoveID == a.SourceMoveID
	}
	return a.SinceEpoch <= k.Epoch && k.Epoch <= a.Epoch
}

// Directory is one state of the catalog, as far as it is needed for routing. It is
// not changed once it is made.
type Topology struct {
	*Slots
	// Epoch grows with every change of the catalog.
	Epoch       uint64
	ClusterID   string // 40 hexadecimal digits
	ClusterName string // its name
	// Self is this node's number.
	Self        MemberNumber
	Members     []Member     // in the order of numbers
	Assignments []Assignment // by shard
	// Mixed tells that not all members know the same commands, as while a cluster is being
	// upgraded.
	MixedVersions bool
	// LastProcess is the number that was given last to a member's process.
	LastIncarnationID IncarnationID
	// Former are processes that have ended, and whose data and promises a member still has.
	PreviousIncarnations []PreviousIncarnation
	// Copies is how many processes are to have each shard's data, the owner's included: at most MaxCopies.
	ReplicationFactor int
	// ClusterVersion is the cluster version in force, which every member supports. See catalog.ClusterVersion.
	ClusterVersion uint32
	// Takeovers are the last ones, the latest last.
	Failovers []Failover
	// Losses are the losses of data that no operator has acknowledged, oldest first.
	Losses []Loss
	// Leader is the member that leads the catalog's group, 0: not known.
	Leader MemberNumber
	// Voters are the members that vote in the catalog's group.
	Voters []MemberNumber
}

// Takeover tells that a member has taken over the shards of another one.
type Failover struct {
	From, To           MemberNumber
	At                 int64 // Unix milliseconds
	UnresponsiveMillis int64 // for how many milliseconds nothing had been heard of From, 0: not known
	Shards             int
}

// Former is a process that has ended, with the member that has its data: its own, which has come back with it, or one
// that has taken over from it.
type PreviousIncarnation struct {
	IncarnationID IncarnationID
	Member        MemberNumber
	// As is 0 if the member's present process answers for it, as it has its data from the disk. Else the member answers for
	// it apart, under this number, as it has taken it over.
	ResolvedAs IncarnationID
	// Log is the process whose log the member has its promises from, as it has taken that over; 0: from its own disk.
	SourceLog IncarnationID
	// Rewind is as in Standing.
	TruncateAt uint64
}

// Member returns the member with this number, nil if there is none.
func (d *Topology) Member(n MemberNumber) *Member {
	for i := range d.Members {
		if d.Members[i].Number == n {
			return &d.Members[i]
		}
	}
	return nil
}

// ByID returns the member with this identity, nil if there is none.
func (d *Topology) ByID(id string) *Member {
	for i := range d.Members {
		if d.Members[i].ID == id {
			return &d.Members[i]
		}
	}
	return nil
}

// Lacks tells whether a member does not know the command with this number.
func (d *Topology) LacksCommand(n MemberNumber, command uint16) bool {
	if !d.MixedVersions {
		return false
	}
	m := d.Member(n)
	return m != nil && !m.knowsCommand(command)
}

func (m *Member) knowsCommand(command uint16) bool {
	at := int(command / 8)
	return at < len(m.Commands) && m.Commands[at]&(1<<(command%8)) != 0
}

// Of returns the member that a process is of, nil if it is gone or not known yet.
func (d *Topology) ByIncarnation(p IncarnationID) *Member {
	for i := range d.Members {
		if d.Members[i].IncarnationID == p && p != 0 {
			return &d.Members[i]
		}
	}
	return nil
}

// Heir returns the member that answers for what a process has promised, and as which process it does: it runs there, or did, and the
// member has its data from a disk and answers as its present process; or the member has taken it over, and answers for it apart. It is
// nil if there is none, or the process is not known yet.
func (d *Topology) Successor(p IncarnationID) (m *Member, as IncarnationID) {
	if m := d.ByIncarnation(p); m != nil {
		return m, p
	}
	for _, f := range d.PreviousIncarnations {
		if f.IncarnationID == p {
			if m = d.Member(f.Member); m != nil && f.ResolvedAs == 0 {
				return m, m.IncarnationID
			}
			return m, f.ResolvedAs
		}
	}
	return nil, 0
}

// Survives tells whether a process that is up has all of a member's data. If the member is down, its shards are about to be
// taken over.
func (d *Topology) CanFailOver(n MemberNumber) bool { return len(d.InSyncReplicas(n)) > 0 }

// InSync returns the other members that have all of a member's data, and are up.
func (d *Topology) InSyncReplicas(n MemberNumber) (all []*Member) {
	m := d.Member(n)
	if m == nil || m.InSync[0].Member == 0 {
		return nil
	}
	for _, c := range m.InSync {
		lacks := func(a Assignment) bool { return a.Primary == n && !a.ReplicatedOn(c.IncarnationID) }
		if replica := d.Member(c.Member); replica != nil && replica.IncarnationID == c.IncarnationID && replica.State != Down && !slices.ContainsFunc(d.Assignments, lacks) {
			all = append(all, replica)
		}
	}
	return all
}

// Spare returns how many members can be lost at least without any data: so many have copies of each shard, besides its owner.
func (d *Topology) FaultTolerance() int {
	least := MaxReplicationFactor - 1
	for i := range d.Members {
		n := d.Members[i].Number
		if slices.ContainsFunc(d.Assignments, func(a Assignment) bool { return a.Primary == n }) {
			least = min(least, len(d.InSyncReplicas(n)))
		}
	}
	return least
}

// Gone tells whether a process has ended, though its data may not be lost: see Heir. One of which this
// directory does not know yet has not.
func (d *Topology) IncarnationEnded(p IncarnationID) bool {
	const half = (MaxIncarnationID + 1) / 2 // numbers are used again, but not soon
	since := (p - d.LastIncarnationID) & MaxIncarnationID
	return d.ByIncarnation(p) == nil && (since == 0 || since >= half)
}

// Layout returns a number that grows whenever a shard gets another owner, or its owner another process.
func (d *Topology) LayoutVersion() (sum uint64) {
	for i := range d.Assignments {
		sum += d.Assignments[i].Epoch
	}
	return sum
}

// Me returns this node as a member, nil before it is one.
func (d *Topology) LocalMember() *Member { return d.Member(d.Self) }

// Mine tells whether this node owns the shard.
func (d *Topology) IsLocal(shard int) bool { return d.Assignments[shard].Primary == d.Self }

// Single returns the directory of a node that is alone: it owns all shards.
func SingleNode(slots *Slots) *Topology {
	d := &Topology{Slots: slots, Epoch: 1, Self: 1, Members: []Member{{Number: 1, IncarnationID: 1}}, Assignments: make([]Assignment, slots.Shards())}
	for i := range d.Assignments {
		d.Assignments[i] = Assignment{Primary: 1, Epoch: 1}
	}
	return d
}

// Store holds a node's newest Directory. Its methods may be called from any
// goroutine.
type Store struct{ current atomic.Pointer[Topology] }

// NewStore returns a store that holds d.
func NewStore(d *Topology) *Store {
	s := &Store{}
	s.current.Store(d)
	return s
}

// Load returns the newest directory.
func (s *Store) Load() *Topology { return s.current.Load() }

// Reset takes d whatever its epoch: the node begins with it.
func (s *Store) Reset(d *Topology) { s.current.Store(d) }

// Advance takes d if it is newer than what the store holds, and tells whether.
func (s *Store) Advance(d *Topology) bool {
	for {
		old := s.current.Load()
		if old != nil && old.Epoch >= d.Epoch {
			return false
		}
		if s.current.CompareAndSwap(old, d) {
			return true
		}
	}
}
