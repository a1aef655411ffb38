package session

import (
	"context"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/coordinator/recovery"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Cluster is what commands need of the cluster beyond the directory. Methods that take a context wait
// for the catalog: they are called on goroutines of their own, also at the same time, and their errors
// are texts for people. A node that is not in a cluster has a nil Cluster.
type Cluster interface {
	Recoverer
	// Rebalance begins the moves that spread the shards evenly, and returns how
	// many there are.
	Rebalance(ctx context.Context) (moves int, err error)
	// Drain tells a member to hand its shards over. It returns once the catalog
	// has it; Status shows how far that has come.
	Drain(ctx context.Context, node topology.MemberNumber) error
	// Forget removes a member that is down. What it had in memory is given up.
	Remove(ctx context.Context, node topology.MemberNumber) error
	// Move begins to move a shard.
	Move(ctx context.Context, shard int, to topology.MemberNumber) error
	// Links returns the streams between this node and its peers. It does not wait.
	Links() []PeerLink
}

// Copying is what a Cluster implements whose shards have copies.
type ReplicaSource interface {
	ReplicationStats() ReplicationStats
	// Peek calls f with this node's copy of another node's shard, and returns what that does. It never waits, and returns false if
	// there is no copy that is up to date. f must not change it.
	ViewReplica(shard int, f func(*keyspace.Keyspace) bool) bool
}

// Flushing is what a Cluster implements that can tell when changes are on disks.
type FlusherSource interface{ Flusher() *recovery.Flusher }

// CopyStats counts how copies came to what they have.
type ReplicationStats struct {
	// Sent and Unsent are keys of the copies that are being made for partners.
	Sent, Unsent int64

	FullSyncs      uint64 // shards of this node that were copied to a partner
	Adopted        uint64 // copies that began with what this node had when it was their owner
	Resumed        uint64 // links that have gone on from where a partner was
	ResumeFailures uint64 // links that could not, as the log was not there any more
	ReplicaReads   uint64 // commands that were answered from a copy
	// Marked: there is a moment to which all nodes go back after a loss of power.
	HasRecoveryPoint bool
}

// Recoverer is the part of a Cluster that there is also before the node is a member again.
type Recoverer interface {
	// Status returns what is known of all members, shards and moves.
	Status(ctx context.Context) (*ClusterStatus, error)
	// Recover makes the cluster go on without the members that are missing, where most
	// of the catalog's voters are among them. What only they had is given up.
	Recover(ctx context.Context) error
}

// Refusals is what a Cluster implements that counts what its ports have refused. Server.Streams counts
// for the streams' port.
type RejectionCounter interface{ RejectionStats() cluster.RejectionStats }

// CatalogLog is implemented by a Cluster whose catalog has a Raft log.
type CatalogLog interface {
	// CatalogLog returns the index of the last applied entry, and the bytes of the applied entries still in the log.
	CatalogLog() (index, bytes uint64)
}

// Settings is what a Cluster with settings for all nodes implements.
type ClusterSettings interface {
	// SetSettings sets values of CONFIG, given as pairs of name and value and known to
	// be good, for the whole cluster, all or none. When it returns, the catalog has
	// them; each node adopts them soon (Config.Adopt).
	SetSettings(ctx context.Context, pairs ...string) error
}

// SettingsSwapper changes settings by compare-and-swap. A Cluster with a catalog does so for all nodes, a Config for its own.
type SettingsSwapper interface {
	// SwapSettings sets the settings after if those before hold, both pairs of name and value.
	SwapSettings(ctx context.Context, before, after []string) (swapped bool, err error)
}

// Library is what a Cluster that stores scripts implements: they survive the nodes that know them.
type ScriptStore interface {
	// LoadScript keeps a script.
	LoadScript(ctx context.Context, body []byte) error
	// FlushScripts forgets all, and returns the catalog's epoch since which that is so.
	// Each node empties its cache (Env.Scripts.Flush) when it comes to know of it.
	FlushScripts(ctx context.Context) (epoch uint64, err error)
	// Script returns the text of a script by its SHA1 in lower case. It does not wait.
	Script(sha string) (body string, ok bool)
}

// Functions is what a Cluster implements that keeps libraries of functions.
type FunctionStore interface {
	// SwapFunctions makes next the version of the cluster's libraries that follows was. It is false if another one
	// has followed already. Each node gets them soon (Env.Scripts.SetFunctions), and before its lease is renewed.
	SwapFunctions(ctx context.Context, was, next *script.Functions) (swapped bool, err error)
}

// Unknown stands for a number in a ClusterStatus that nobody could tell.
const Unknown = -1

// ClusterStatus is what `troupe cluster status` shows. Its JSON is for programs,
// so names stay. Times are Unix milliseconds, 0: never.
type ClusterStatus struct {
	ID     string                  `json:"id"`
	Name   string                  `json:"name"`
	Epoch  uint64                  `json:"epoch"`
	Self   topology.MemberNumber   `json:"self"`   // who answers
	Leader topology.MemberNumber   `json:"leader"` // of the catalog, 0: not known
	Voters []topology.MemberNumber `json:"voters"`
	// Quorum: who answers is in touch with most voters. Without, it serves no keys, and
	// does not know how the others are.
	Quorum bool `json:"quorum"`
	// Missing is what Recover would give up, nil: who answers has a quorum.
	Missing *MissingStatus `json:"missing,omitempty"`
	Nodes   []NodeStatus   `json:"nodes"`
	Shards  []ShardStatus  `json:"shards"`
	Moves   []MoveStatus   `json:"moves"`
	Planned []PlannedMove  `json:"planned"` // what a rebalance would move beyond Moves
	Links   []PeerLink     `json:"links"`   // of the node that answers
	// JoinCommand is the command line that adds a node to the cluster. It is empty if the node is isolated.
	JoinCommand string `json:"join_command"`
	// Losses are the losses of data that no operator has acknowledged, oldest first.
	Losses []LossStatus `json:"losses"`
	ReplicationStatus
}

// LossStatus is a directory.Loss.
type LossStatus struct {
	ID     uint64 `json:"id"`
	Kind   string `json:"kind"`
	At     int64  `json:"at"`
	Node   string `json:"node"`
	Shards int    `json:"shards"`
	Keys   int64  `json:"keys"`
}

// LossStatusOf converts a loss.
func LossStatusOf(l topology.Loss) LossStatus {
	return LossStatus{ID: l.ID, Kind: l.Kind.String(), At: l.At, Node: l.Node, Shards: l.Shards, Keys: l.Keys}
}

// Joinable is a Cluster that knows ClusterStatus.JoinCommand.
type Joinable interface{ JoinCommand() string }

// LossAcknowledger is a Cluster that records losses of data.
type LossAcknowledger interface {
	// AcknowledgeLoss ends the reporting of all losses up to and including an ID.
	AcknowledgeLoss(ctx context.Context, through uint64) error
}

// CopiesStatus is what a cluster has of copies.
type ReplicationStatus struct {
	ReplicationFactor int              `json:"copies"`    // how many nodes are to have each shard, its owner included
	Failovers         []FailoverStatus `json:"takeovers"` // the last ones, the latest last
}

// TakeoverStatus tells that a node has taken over what another one had.
type FailoverStatus struct {
	From               topology.MemberNumber `json:"from"`
	To                 topology.MemberNumber `json:"to"`
	At                 int64                 `json:"at"`
	UnresponsiveMillis int64                 `json:"silent"` // for how many milliseconds From had not been heard; 0: not known
	Shards             int                   `json:"shards"`
}

// MissingStatus is what nodes had that are not there.
type MissingStatus struct {
	Nodes  []string `json:"nodes"` // by name
	Shards int      `json:"shards"`
	Keys   int64    `json:"keys"` // Unknown: nobody told of all
}

// NodeStatus is one member.
type NodeStatus struct {
	Number          topology.MemberNumber `json:"number"`
	ID              string                `json:"id"`
	Name            string                `json:"name"`
	Zone            string                `json:"zone"`
	State           string                `json:"state"` // up, leaving, down; unreachable: it does not answer, which the catalog has not judged
	Since           int64                 `json:"since"`
	Host            string                `json:"host"`
	ClientPort      int                   `json:"client_port"`
	ClusterModePort int                   `json:"cluster_mode_port"` // of the Redis Cluster; 0: it has none
	ConsolePort     int                   `json:"console_port"`      // 0 if it has no console.
	GossipPort      int                   `json:"gossip_port"`
	ActorPort       int                   `json:"actor_port"`
	PeerPort        int                   `json:"peer_port"`
	Incarnation     uint64                `json:"incarnation"`
	LastHeartbeat   int64                 `json:"heard"` // when its last heartbeat was
	// Stall says which of its event loops or shards is blocked. It is empty while the node makes progress.
	Stall string `json:"stall,omitempty"`
	NodeData
}

// Holding is what a member has.
type NodeData struct {
	Shards int   `json:"shards"`
	Keys   int64 `json:"keys"`    // Unknown: nobody told
	OnDisk bool  `json:"on_disk"` // it comes back with them
	// Witness: it votes, and never has any.
	Witness bool `json:"witness"`
	// Rests: it was told to end and is to come back, so nobody gets copies in its place.
	Restarting bool `json:"rests"`
	// CopiedBy are the nodes that have a copy of all of it, and FilledAt those that are being given one.
	InSync  []topology.MemberNumber `json:"copied_by"`
	Syncing []topology.MemberNumber `json:"filled_at"`
	// FilledUntil is about when those will have all, 0: that is not known.
	SyncETA int64 `json:"filled_until"`
	// StoredAt is the node whose disk has a copy of all of it, which takes over if this one is forgotten; 0: none.
	StoredAt topology.MemberNumber `json:"stored_at"`
	// StaleAt is the node whose stale replica is promoted if this node's data is given up, or 0 if there is none.
	StaleAt topology.MemberNumber `json:"stale_at"`
}

// ShardStatus is one shard.
type ShardStatus struct {
	Shard           int                   `json:"shard"`
	FirstSlot       int                   `json:"first_slot"`
	LastSlot        int                   `json:"last_slot"`
	Primary         topology.MemberNumber `json:"owner"` // 0: nobody
	Epoch           uint64                `json:"epoch"`
	Up              bool                  `json:"up"`        // it is served
	Keys            int64                 `json:"keys"`      // of all databases; Unknown: nobody told
	LostAt          int64                 `json:"lost_at"`   // when it lost its data last
	LostKeys        int64                 `json:"lost_keys"` // about how many keys that were
	To              topology.MemberNumber `json:"to"`        // where it is moving, 0: nowhere
	UnderReplicated bool                  `json:"bare"`      // copies of its owner's data lack it still
}

// MoveStatus is the progress of a move. Its totals grow while clients write.
type MoveStatus struct {
	ID        uint64                `json:"id"`
	Shard     int                   `json:"shard"`
	From      topology.MemberNumber `json:"from"`
	To        topology.MemberNumber `json:"to"`
	Reason    string                `json:"why"` // evacuate, even, load (data) or busy (commands); "": somebody has asked for it
	Phase     string                `json:"phase"`
	Started   int64                 `json:"started"`
	Bytes     int64                 `json:"bytes"`      // sent
	KeysSent  int64                 `json:"keys_sent"`  // sent
	KeysLeft  int64                 `json:"keys_left"`  // to send; Unknown: nobody told
	BytesLeft int64                 `json:"bytes_left"` // to send; Unknown: nobody told
}

// PlannedMove is a move that has not begun.
type PlannedMove struct {
	Shard  int                   `json:"shard"`
	From   topology.MemberNumber `json:"from"`
	To     topology.MemberNumber `json:"to"`
	Reason string                `json:"why"` // as in MoveStatus
}

// WhyMoved returns the reason of a shard's last move, as MoveStatus has it.
func MoveReason(a *topology.Assignment) string {
	if a.MoveReason == 0 {
		return ""
	}
	return placement.Reason(a.MoveReason).String()
}

// Link is one stream between this node and a peer.
type PeerLink struct {
	Peer         topology.MemberNumber `json:"peer"`
	Inbound      bool                  `json:"inbound"` // the peer has opened it
	Up           bool                  `json:"up"`
	Since        int64                 `json:"since"`
	LastReceived int64                 `json:"heard"` // when something came last
	// Bytes that wait to be sent, and what is allocated for them.
	Unsent    int `json:"unsent"`
	Allocated int `json:"allocated"`
}

// StatusOf returns as much of a status as the directory tells.
func StatusOf(d *topology.Topology) *ClusterStatus {
	st := &ClusterStatus{
		ID: d.ClusterID, Name: d.ClusterName, Epoch: d.Epoch, Self: d.Self, Leader: d.Leader, Quorum: true,
		Voters: append([]topology.MemberNumber{}, d.Voters...),
		Nodes:  make([]NodeStatus, len(d.Members)), Shards: make([]ShardStatus, len(d.Assignments)),
		Moves: []MoveStatus{}, Planned: []PlannedMove{}, Links: []PeerLink{}, ReplicationStatus: ReplicationStatus{ReplicationFactor: d.ReplicationFactor, Failovers: []FailoverStatus{}},
	}
	for _, t := range d.Failovers {
		st.Failovers = append(st.Failovers, FailoverStatus(t))
	}
	st.Losses = make([]LossStatus, len(d.Losses))
	for i, loss := range d.Losses {
		st.Losses[i] = LossStatusOf(loss)
	}
	shardCounts := map[topology.MemberNumber]int{}
	for i, p := range d.Assignments {
		first, count := topology.SlotRange(i, d.Shards())
		primary := d.Member(p.Primary)
		st.Shards[i] = ShardStatus{
			Shard: i, FirstSlot: first, LastSlot: first + count - 1, Primary: p.Primary, Epoch: p.Epoch,
			Up: primary != nil && primary.State != topology.Down, Keys: Unknown,
			LostAt: p.LostAt, LostKeys: p.LostKeys, To: p.MoveTarget, UnderReplicated: p.UnderReplicated,
		}
		shardCounts[p.Primary]++
		if p.MoveTarget != 0 {
			st.Moves = append(st.Moves, MoveStatus{
				ID: p.MoveID, Shard: i, From: p.Primary, To: p.MoveTarget, Reason: MoveReason(&p), KeysLeft: Unknown, BytesLeft: Unknown,
			})
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		st.Nodes[i] = NodeStatus{
			Number: m.Number, ID: m.ID, Name: m.Name, Zone: m.Zone, State: m.State.String(), Since: m.Since,
			Host: m.Host, ClientPort: m.ClientPort, ClusterModePort: m.ClusterModePort, GossipPort: m.GossipPort, ActorPort: m.ActorPort,
			PeerPort: m.PeerPort, ConsolePort: m.ConsolePort, Incarnation: m.Incarnation,
			NodeData: NodeData{Shards: shardCounts[m.Number], Keys: Unknown, OnDisk: m.DiskID != 0, Witness: m.Witness, Restarting: m.Restarting},
		}
		st.Nodes[i].InSync, st.Nodes[i].Syncing = replicasOf(d, m)
		for _, c := range slices.Backward(m.Stale[:]) {
			if replica := d.Member(c.Member); replica != nil && replica.State != topology.Down {
				st.Nodes[i].StaleAt = replica.Number
			}
		}
		underReplicated := func(a topology.Assignment) bool { return a.Primary == m.Number && a.UnderReplicated }
		if replica := d.Member(m.DiskReplica); replica != nil && replica.State != topology.Down && !slices.ContainsFunc(d.Assignments, underReplicated) {
			st.Nodes[i].StoredAt = replica.Number
		}
	}
	return st
}

// copiesOf returns the members that have a copy of what m has, and those that are being given one.
func replicasOf(d *topology.Topology, m *topology.Member) (inSync, syncing []topology.MemberNumber) {
	inSync, syncing = []topology.MemberNumber{}, []topology.MemberNumber{}
	for _, c := range d.InSyncReplicas(m.Number) {
		inSync = append(inSync, c.Number)
	}
	if m.State == topology.Down || m.Restarting {
		return inSync, syncing
	}
	for _, n := range placement.Replicas(d.Members, m.Number, d.ReplicationFactor-1) {
		if !slices.Contains(inSync, n) && needsFullSync(d, m, d.Member(n)) {
			syncing = append(syncing, n)
		}
	}
	return inSync, syncing
}

// fills tells whether m has something to give to a partner. One that rests gets nothing, and a shard that is lent is copied
// to its lender only.
func needsFullSync(d *topology.Topology, m, replica *topology.Member) bool {
	missing := func(a topology.Assignment) bool {
		return a.Primary == m.Number && !a.ReplicatedOn(replica.IncarnationID) && (a.PreferredPrimary == 0 || a.PreferredPrimary == replica.Number)
	}
	return !replica.Restarting && (!m.HasInSyncReplica(replica) || slices.ContainsFunc(d.Assignments, missing))
}

// Unreachable is the state of a node that does not answer, and that the catalog has not
// said to be down: it may need this node's vote, or another moment.
const Unreachable = "unreachable"

// Judge puts what this node sees into the status: whether it has a quorum, and who does
// not answer it.
func (st *ClusterStatus) ApplyLocalView(quorum bool, unresponsive func(topology.MemberNumber) bool) {
	st.Quorum = quorum
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Number != st.Self && n.State != topology.Down.String() && unresponsive(n.Number) {
			n.State, n.Since = Unreachable, 0
		}
	}
	for i := range st.Shards {
		s := &st.Shards[i]
		if n := st.Node(s.Primary); n == nil || n.State == Unreachable || !quorum {
			s.Up = false
		}
	}
}

// Emptied tells whether a node that is drained can end, however that happens: it has no
// shards, and no vote that the others would miss.
func (st *ClusterStatus) Drained(n *NodeStatus) bool {
	return n.Shards == 0 && !slices.Contains(st.Voters, n.Number)
}

// Node returns the member with this number, nil if there is none.
func (st *ClusterStatus) Node(n topology.MemberNumber) *NodeStatus {
	for i := range st.Nodes {
		if st.Nodes[i].Number == n {
			return &st.Nodes[i]
		}
	}
	return nil
}
