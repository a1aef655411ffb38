package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// Unknown is the value of a number in a ClusterStatus that no node could report.
const Unknown = -1

// ClusterStatus is the data behind `troupe cluster status`. Its JSON encoding is read by programs, so the field names
// must remain stable. Times are in Unix milliseconds, and 0 means never.
type ClusterStatus struct {
	ID     string                  `json:"id"`
	Name   string                  `json:"name"`
	Epoch  uint64                  `json:"epoch"`
	Self   topology.MemberNumber   `json:"self"`   // the responding node
	Leader topology.MemberNumber   `json:"leader"` // the catalog's leader, or 0 if unknown
	Voters []topology.MemberNumber `json:"voters"`
	// Quorum is true if the responding node can reach a majority of the voters. Without quorum it serves no keys, and
	// its view of the other nodes is unreliable.
	Quorum bool `json:"quorum"`
	// Missing describes what Recover would discard. It is nil if the responding node has quorum, or is
	// waiting to join a cluster that has.
	Missing *MissingStatus `json:"missing,omitempty"`
	Nodes   []NodeStatus   `json:"nodes"`
	Shards  []ShardStatus  `json:"shards"`
	Moves   []MoveStatus   `json:"moves"`   // running moves and splits
	Splits  []SplitStatus  `json:"splits"`  // recent splits that the responding node has seen end, oldest first
	Planned []PlannedMove  `json:"planned"` // moves that a rebalance would add to Moves
	Links   []PeerLink     `json:"links"`   // the responding node's peer connections
	// JoinCommand is the command line that adds a node to the cluster. It is empty if the node was started with
	// --isolated.
	JoinCommand string `json:"join_command"`
	// ClusterVersion is the cluster version in force; see package clusterversion.
	ClusterVersion uint32 `json:"cluster_version"`
	// KeyPatterns lists the active key patterns.
	KeyPatterns []string `json:"key_patterns"`
	// Losses lists the data losses that no operator has acknowledged, oldest first.
	Losses []LossStatus `json:"losses"`
	// Waiting lists the nodes that are running, but whose joins must wait for other nodes.
	Waiting []WaitStatus `json:"waiting,omitempty"`
	// Headroom is nil if the catalog's leader has not responded, or does not know the capacity of every node.
	Headroom  *Headroom       `json:"headroom,omitempty"`
	Placement PlacementStatus `json:"placement"`
	// Backup is the responding node's view of continuous backup. Only TROUPE STATUS sets it, if backups are on.
	Backup *stats.Backup `json:"backup,omitempty"`
	// Standby is the responding node's view of a standby. Only TROUPE STATUS sets it, if the cluster is one.
	Standby *stats.Standby `json:"standby,omitempty"`
	ReplicationStatus
}

// WaitStatus describes a node whose join must wait.
type WaitStatus struct {
	Node   string   `json:"node"`   // the node's name; it may not be a member yet
	Shards int      `json:"shards"` // the number of its shards, which are unavailable
	Reason string   `json:"reason"` // see catalog.WaitReason
	For    []string `json:"for"`    // the names of the nodes that it waits for
	Since  int64    `json:"since"`
	Until  int64    `json:"until"`  // when the wait ends in any case
	Advice string   `json:"advice"` // what ends the wait, and what each choice would lose
	// Resumable is set if TROUPE RESUME can end the wait.
	Resumable bool `json:"resumable"`
}

// Loading reports whether the node is still reading its data. w may be nil.
func (w *WaitStatus) Loading() bool { return w != nil && w.Reason == catalog.Loading.String() }

// Resumable returns the wait of the node with the given name, or an error unless TROUPE RESUME can end it.
func (st *ClusterStatus) Resumable(name string) (*WaitStatus, error) {
	if w := st.WaitOf(name); w != nil && w.Resumable {
		return w, nil
	}
	return nil, fmt.Errorf("no node named %.64q is waiting for a replica, so there is nothing to resume", name)
}

// WaitOf returns the wait of the node with the given name, or nil if it is not waiting to join.
func (st *ClusterStatus) WaitOf(name string) *WaitStatus {
	if i := slices.IndexFunc(st.Waiting, func(w WaitStatus) bool { return w.Node == name }); i >= 0 {
		return &st.Waiting[i]
	}
	return nil
}

// LossStatus is the JSON form of a topology.Loss.
type LossStatus struct {
	ID     uint64 `json:"id"`
	Kind   string `json:"kind"`
	At     int64  `json:"at"`
	Node   string `json:"node"`
	Shards int    `json:"shards"`
	Keys   int64  `json:"keys"`
}

// LossStatusOf converts a loss to its JSON form.
func LossStatusOf(l topology.Loss) LossStatus {
	return LossStatus{ID: l.ID, Kind: l.Kind.String(), At: l.At, Node: l.Node, Shards: l.Shards, Keys: l.Keys}
}

// ReplicationStatus describes the cluster's replication.
type ReplicationStatus struct {
	// Target number of nodes per shard, including the primary.
	ReplicationFactor int              `json:"replication_factor"`
	Failovers         []FailoverStatus `json:"failovers"` // recent failovers, oldest first
	Sync              SyncProgress     `json:"sync"`
}

// FailoverStatus describes a failover from one node to another.
type FailoverStatus struct {
	From     topology.MemberNumber `json:"from"`
	To       topology.MemberNumber `json:"to"`
	FromName string                `json:"from_name"`
	ToName   string                `json:"to_name"`
	At       int64                 `json:"at"`
	// How long From had been unresponsive, or 0 if unknown.
	UnresponsiveMillis int64 `json:"unresponsive_ms"`
	Shards             int   `json:"shards"`
	Early              bool  `json:"early,omitempty"`
}

// MissingStatus describes the missing nodes and the data that they held.
type MissingStatus struct {
	Nodes  []string `json:"nodes"` // node names
	Shards int      `json:"shards"`
	Keys   int64    `json:"keys"` // Unknown if any node's count is unknown
	// Rejection describes a failing handshake with a running node, which rules out a recovery.
	Rejection string `json:"rejection,omitempty"`
	// Refusal says why the running nodes are not enough for a recovery.
	Refusal string `json:"refusal,omitempty"`
	// Electing is true if a quorum of the voters is reachable, so that no recovery is needed.
	Electing bool `json:"electing,omitempty"`
	// WithoutCatalog names the running nodes that have lost their catalog, and therefore cannot vote. If the responding
	// node is one of them, it names only itself.
	WithoutCatalog []string `json:"without_catalog,omitempty"`
	// Newest is the running node with the newest catalog, or nil if that is the responding node.
	Newest *Survivor `json:"newest,omitempty"`
}

// Survivor identifies a running node of a cluster that has lost quorum.
type Survivor struct {
	Name       string `json:"name"`
	Host       string `json:"host"`
	ClientPort int    `json:"client_port"`
}

// RecoverCommand returns the command line that recovers the cluster on the node.
func (s *Survivor) RecoverCommand() string {
	return fmt.Sprintf("troupe cluster recover --host %s --port %d", s.Host, s.ClientPort)
}

// LacksCatalog reports whether the responding node has lost its catalog.
func (st *ClusterStatus) LacksCatalog() bool {
	self := st.Node(st.Self)
	return self != nil && st.Missing != nil && slices.Contains(st.Missing.WithoutCatalog, self.Name)
}

// NodeStatus describes one member.
type NodeStatus struct {
	Number          topology.MemberNumber `json:"number"`
	ID              string                `json:"id"`
	Name            string                `json:"name"`
	Zone            string                `json:"zone"`
	State           string                `json:"state"` // "up", "leaving", "down" or Unreachable
	Since           int64                 `json:"since"`
	Host            string                `json:"host"`
	ClientPort      int                   `json:"client_port"`
	ClusterModePort int                   `json:"cluster_mode_port"` // 0 if the node has no cluster-mode port
	ConsolePort     int                   `json:"console_port"`      // 0 if the node has no console
	GossipPort      int                   `json:"gossip_port"`
	ActorPort       int                   `json:"actor_port"`
	PeerPort        int                   `json:"peer_port"`
	Incarnation     uint64                `json:"incarnation"`
	LastHeartbeat   int64                 `json:"last_heartbeat"` // time of its last heartbeat
	// Stall names the event loop or shard that is blocked. It is empty while the node is making progress.
	Stall string `json:"stall,omitempty"`
	// Slow is nil unless the node is much slower than the others.
	Slow *SlowStatus `json:"slow,omitempty"`
	NodeData
}

// SlowStatus describes a slow node. Its fields are those of a catalog.SlowMember.
type SlowStatus struct {
	Disk        bool   `json:"disk"`
	Millis      int64  `json:"delay_ms"`
	UsualMillis int64  `json:"usual_delay_ms"`
	Obstacle    string `json:"obstacle,omitempty"`
}

// NodeData describes the data that a member holds and where it is replicated.
type NodeData struct {
	Shards int   `json:"shards"`
	Keys   int64 `json:"keys"`    // may be Unknown
	OnDisk bool  `json:"on_disk"` // the data is persisted and survives a restart
	// Bytes is the size of its shards and in-sync replicas, and Incoming that of those that it has yet to receive.
	// Capacity is its maxmemory, or else the memory of its container or machine. All are 0 if they are unknown.
	Bytes    int64 `json:"bytes"`
	Incoming int64 `json:"incoming,omitempty"`
	Capacity int64 `json:"capacity"`
	// Witness is true if the member only votes and never holds data.
	Witness bool `json:"witness"`
	// Restarting is true during a graceful restart. The node is expected back, so its replicas are not re-created
	// elsewhere.
	Restarting bool `json:"restarting"`
	// BadDisk is true if the node is stopping or has stopped because its disk is full, failing or hung.
	BadDisk bool `json:"bad_disk"`
	// Quarantined is true if the node is given no data, because it is or was much slower than the others.
	Quarantined bool `json:"quarantined,omitempty"`
	// Syncing lists the nodes that are receiving any of this node's shards, and InSync the other nodes that replicate
	// any. Their number says nothing about safety, because each may hold only some of the shards; see ShardReplicas.
	InSync  []topology.MemberNumber `json:"in_sync"`
	Syncing []topology.MemberNumber `json:"syncing"`
	// SyncETA is the estimated completion time of those full syncs, or 0 if unknown.
	SyncETA int64 `json:"sync_eta"`
}

// ShardStatus describes one shard.
type ShardStatus struct {
	Shard     int                   `json:"shard"`
	FirstSlot int                   `json:"first_slot"`
	LastSlot  int                   `json:"last_slot"`
	Primary   topology.MemberNumber `json:"primary"` // 0 if the shard is unassigned
	Epoch     uint64                `json:"epoch"`
	Up        bool                  `json:"up"`        // the shard is being served
	Keys      int64                 `json:"keys"`      // total over all databases; may be Unknown
	LostAt    int64                 `json:"lost_at"`   // time of the shard's most recent data loss
	LostKeys  int64                 `json:"lost_keys"` // approximate number of keys lost then
	To        topology.MemberNumber `json:"to"`        // destination of the current move or split, or 0
	SplitAt   int                   `json:"split_at"`  // as in MoveStatus
	// ReturnsTo is the node that handed the shard off for a graceful restart and will get it back, or 0.
	ReturnsTo topology.MemberNumber `json:"returns_to"`
	ShardReplicas
}

// MoveStatus describes the progress of a shard move or split. Its totals grow while clients write to the shard.
type MoveStatus struct {
	ID    uint64                `json:"id"`
	Shard int                   `json:"shard"`
	From  topology.MemberNumber `json:"from"`
	To    topology.MemberNumber `json:"to"`
	// SplitAt is 0 unless the move is a split. The slots from SplitAt onward then form a new shard on To.
	SplitAt int `json:"split_at"`
	// "evacuate", "slot_count", "data_size", "command_load", "shard_size", "shard_load", "repair", "layout", "gather",
	// or "" for a manual move.
	Reason    string `json:"reason"`
	Phase     string `json:"phase"`
	Started   int64  `json:"started"`
	Bytes     int64  `json:"bytes"`      // bytes sent so far
	KeysSent  int64  `json:"keys_sent"`  // keys sent so far
	KeysLeft  int64  `json:"keys_left"`  // may be Unknown
	BytesLeft int64  `json:"bytes_left"` // may be Unknown
}

// PlannedMove is a move that has not started.
type PlannedMove struct {
	Shard  int                   `json:"shard"`
	From   topology.MemberNumber `json:"from"`
	To     topology.MemberNumber `json:"to"`
	Reason string                `json:"reason"` // as in MoveStatus
	// SplitAt is the first slot of the new shard if the move is a split, and 0 otherwise.
	SplitAt int `json:"split_at"`
	// Replicas lists the shard's replicas afterwards. Only they change if From equals To and the move is not a split.
	Replicas []topology.MemberNumber `json:"replicas"`
}

// MoveReason returns the reason for a shard's latest move, in the format of MoveStatus.Reason.
func MoveReason(a *topology.Assignment) string {
	if a.MoveReason == 0 {
		return ""
	}
	return placement.Reason(a.MoveReason).String()
}

// PeerLink describes one connection that this node opened to a peer.
type PeerLink struct {
	Peer   topology.MemberNumber `json:"peer"`
	Up     bool                  `json:"up"`
	Since  int64                 `json:"since"`  // Unix milliseconds
	Unsent int                   `json:"unsent"` // bytes that are waiting to be sent
}

// StatusOf returns a ClusterStatus with the fields that can be derived from the topology alone.
func StatusOf(topo *topology.Topology) *ClusterStatus {
	st := &ClusterStatus{
		ID: topo.ClusterID, Name: topo.ClusterName, Epoch: topo.Epoch, Self: topo.Self, Leader: topo.Leader,
		Quorum: true, Placement: PlacementStatus{Hub: topo.Hub}, ClusterVersion: topo.ClusterVersion,
		Voters: append([]topology.MemberNumber{}, topo.Voters...),
		Nodes:  make([]NodeStatus, len(topo.Members)), Shards: make([]ShardStatus, len(topo.Assignments)),
		Moves: []MoveStatus{}, Splits: []SplitStatus{}, Planned: []PlannedMove{}, Links: []PeerLink{},
		ReplicationStatus: ReplicationStatus{ReplicationFactor: topo.ReplicationFactor, Failovers: []FailoverStatus{}},
	}
	for _, failover := range topo.Failovers {
		st.Failovers = append(st.Failovers, FailoverStatus(failover))
	}
	st.KeyPatterns = []string{}
	for _, p := range topo.KeyPatterns().Active() {
		st.KeyPatterns = append(st.KeyPatterns, p.String())
	}
	st.Losses = make([]LossStatus, len(topo.Losses))
	for i, loss := range topo.Losses {
		st.Losses[i] = LossStatusOf(loss)
	}
	target, syncing := topo.ReplicaTarget(), map[topology.MemberNumber][]topology.MemberNumber{}
	shardCounts := map[topology.MemberNumber]int{}
	for i, assignment := range topo.Assignments {
		first, count := topo.Range(i)
		primary := topo.Member(assignment.Primary)
		st.Shards[i] = ShardStatus{
			Shard: i, FirstSlot: first, LastSlot: first + count - 1, Primary: assignment.Primary,
			Epoch: assignment.Epoch,
			Up:    primary != nil && primary.State != topology.Down, Keys: Unknown,
			LostAt: assignment.LostAt, LostKeys: assignment.LostKeys, To: assignment.MoveTarget,
			ReturnsTo: assignment.PreferredPrimary, SplitAt: assignment.SplitAt,
			ShardReplicas: shardReplicasOf(topo, &assignment, target),
		}
		syncing[assignment.Primary] = appendNew(syncing[assignment.Primary], st.Shards[i].Syncing...)
		shardCounts[assignment.Primary]++
		st.Sync.count(&st.Shards[i])
		if assignment.MoveTarget != 0 {
			st.Moves = append(st.Moves, MoveStatus{
				ID: assignment.MoveID, Shard: i, From: assignment.Primary, To: assignment.MoveTarget,
				Reason: MoveReason(&assignment), KeysLeft: Unknown,
				BytesLeft: Unknown, SplitAt: assignment.SplitAt,
			})
		}
	}
	for i := range topo.Members {
		m := &topo.Members[i]
		st.Nodes[i] = NodeStatus{
			Number: m.Number, ID: m.ID, Name: m.Name, Zone: m.Zone, State: m.State.String(), Since: m.Since,
			Host: m.Host, ClientPort: m.ClientPort, ClusterModePort: m.ClusterModePort, GossipPort: m.GossipPort,
			ActorPort: m.ActorPort,
			PeerPort:  m.PeerPort, ConsolePort: m.ConsolePort, Incarnation: m.Incarnation,
			NodeData: NodeData{Shards: shardCounts[m.Number], Keys: Unknown, OnDisk: m.DiskID != 0, Witness: m.Witness,
				Restarting: m.Restarting, BadDisk: m.BadDisk, Quarantined: m.Number == topo.Quarantine.Member},
		}
		n := &st.Nodes[i]
		n.InSync, n.Syncing = []topology.MemberNumber{}, append([]topology.MemberNumber{}, syncing[m.Number]...)
		for _, replica := range topo.InSyncReplicas(m.Number) {
			n.InSync = append(n.InSync, replica.Number)
		}
	}
	return st
}

// Unreachable is the state of a node that does not respond but that the catalog has not marked as down, either because
// the catalog needs that node's vote or because the failure is too recent.
const Unreachable = "unreachable"

// DisplayState returns the state to show to operators. The catalog calls a node in a graceful restart leaving, both
// while the node hands off its shards and after it has exited.
func (n *NodeStatus) DisplayState() string {
	switch {
	case n.Restarting && n.Shards == 0:
		return "stopped"
	case n.Restarting && n.State == topology.Leaving.String():
		return "stopping"
	}
	return n.State
}

// ApplyLocalView updates the status with this node's own observations: whether it has quorum, and which nodes do not
// respond to it.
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

// Drained reports whether a draining node serves no shards and is not a voter. Its replicas may still be needed; see
// AwaitingReplicas.
func (st *ClusterStatus) Drained(n *NodeStatus) bool {
	return n.Shards == 0 && !slices.Contains(st.Voters, n.Number)
}

// TotalKeys returns the number of keys as of the nodes' last heartbeats, or Unknown if any node's count is unknown.
func (st *ClusterStatus) TotalKeys() (keys int64) {
	for i := range st.Nodes {
		if st.Nodes[i].Keys == Unknown {
			return Unknown
		}
		keys += st.Nodes[i].Keys
	}
	return keys
}

// StopWarning says what a stop of the whole cluster would lose, and how to avoid that. It returns "" if every node that
// has shards or a vote keeps its data on disk.
func (st *ClusterStatus) StopWarning() string {
	var names []string
	advice := "To keep the keys, send SIGTERM to all nodes instead. The last one saves them, unless the setting " +
		"`save` is empty. In that case, export them first with `troupe backup FILE`."
	for i := range st.Nodes {
		switch n := &st.Nodes[i]; {
		case n.Witness:
		case n.OnDisk:
			advice = "To keep the keys, drain those nodes first."
		case !st.Drained(n):
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Stopping the cluster can lose the keys on the nodes that have no log in a --dir: " +
		strings.Join(names, ", ") + ". " + advice
}

// Ephemeral reports whether n is a data node that keeps nothing on disk, in a cluster where other data nodes do.
func (st *ClusterStatus) Ephemeral(n *NodeStatus) bool {
	return !n.OnDisk && !n.Witness &&
		slices.ContainsFunc(st.Nodes, func(other NodeStatus) bool { return other.OnDisk && !other.Witness })
}

// Node returns the member with this number, or nil if there is none.
func (st *ClusterStatus) Node(n topology.MemberNumber) *NodeStatus {
	for i := range st.Nodes {
		if st.Nodes[i].Number == n {
			return &st.Nodes[i]
		}
	}
	return nil
}
