package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options configures Start.
type Options struct {
	Network network.Network
	// Name is the node's name, which must be unique in the cluster. Cluster is the cluster's name.
	Name, Cluster, Zone string
	// Bind is the listening address for the gossip and control ports. Host is the address that other nodes use to reach
	// this node.
	Bind, Host string
	// The caller must already be listening on ClientPort, ClusterModePort and PeerPort. For GossipPort and ActorPort, 0
	// selects the first free port in the default range.
	ClientPort, PeerPort, GossipPort, ActorPort int
	topology.Endpoints
	// Commands is a bitmap of the command numbers that the node supports. See command.Table.NumberSet.
	Commands string
	Storage
	// Join lists the addresses of nodes to join. If Join is set, Expect is the number of nodes that must be up before a
	// cluster is bootstrapped, or 0 if this node should never bootstrap a cluster.
	Join   []string
	Expect int
	// Founders, if it is not empty, lists the names of the only nodes that count for Expect and may bootstrap.
	Founders []string
	// Discoverable lets other nodes on this machine find this node even though its GossipPort is fixed.
	Discoverable bool
	// Secret authenticates the nodes to each other. TLS, if it is not nil, encrypts control messages.
	Secret nodeauth.Secret
	TLS    *certs.Source
	BootstrapOptions
	System *system.System
	Clock  *clock.Clock
	Logger *slog.Logger
	// Progress receives a description of what the node is waiting for during Start. It is repeated while
	// the wait lasts.
	Progress func(node PendingNode, status string)

	basePort    int                                    // first discovery port, or 0 for the default
	computePlan func(*catalog.PlanInput) *catalog.Plan // replaces catalog.ComputePlan in tests
}

// Storage describes the state that survives a restart.
type Storage struct {
	// Dir is the directory for the node's identity and catalog log. If it is empty, both are kept in memory.
	Dir string
	// Files is the file tree that holds Dir. It is required if Dir is set.
	Files vfs.Disk
	// Disk persists the node's shards. If it is nil, they are lost when the process stops. Disk requires Dir.
	Disk Disk
	// AllowEphemeral lets a data node without a Disk join a cluster in which other data nodes have one.
	AllowEphemeral bool
	// MemoryLog is the result of Cluster.MemoryLog for the previous incarnation, if that ran in the same process.
	MemoryLog MemoryLog
}

// Disk gives a joining node access to the shard data that its previous incarnation left behind.
type Disk interface {
	// Load reads the data, which may take minutes. The disk appears empty until then, and also after an error. If that
	// wraps persist.ErrCorrupt, it says what is damaged and what an operator can do.
	Load() error
	// Salvage discards what Load has found to be corrupt, and loads the rest.
	Salvage() error
	// LoadProgress returns how much Load, Salvage and RollBack have read together. It does not block.
	LoadProgress() catalog.LoadProgress
	// ID returns the data directory's random, nonzero ID, which distinguishes the directory from an empty replacement.
	ID() uint64
	// StoredShards returns the shards that are currently on disk, each at most once.
	StoredShards() []topology.StoredShard
	// HoldsSlots reports whether the data of a stored shard begins at slot first and has at least count slots.
	HoldsSlots(shard, first, count int) bool
	// MoveAside sets aside data that the cluster has abandoned, and returns its new path. The disk is then empty and
	// has a new ID. MoveAside is called before any shard is opened.
	MoveAside() (path string, err error)
	// RestartInfo returns what the disk records about how the previous incarnation ended.
	RestartInfo() catalog.RestartInfo
	// RollBack discards what lies beyond the limits in the node's own log and its replicas; see catalog.Result.Limits.
	// It is called before any shard is opened.
	RollBack(limits []catalog.LogPosition) error
	// Admit is called once the catalog has accepted the node with its RestartInfo, and before any shard is opened.
	Admit()
	// Probe writes and syncs a file. It returns an error if that fails, if the disk is full, or if a recent operation
	// has taken longer than limit.
	Probe(limit time.Duration) error
}

// BootstrapOptions controls whether and how this node creates a new cluster.
type BootstrapOptions struct {
	// Witness makes the node a voter that never holds shards. A witness never bootstraps a cluster.
	Witness bool
	// Isolated makes the node a cluster of one, which opens no ports for other nodes. Its lease never expires,
	// because no other node could take over its shards.
	Isolated bool
	// Slots holds the shards of a new cluster.
	Slots *topology.Slots
	// PasswordHash is the hash of the password that the node was started with, or "". If the leader's CheckPassword
	// refuses it, Start returns the refusal.
	PasswordHash string
	// CheckPassword decides on the leader whether a node with the given PasswordHash may join. setting returns the
	// value of a cluster-wide setting, and returning is true for a member that has kept its catalog log. It is
	// required if any node sets PasswordHash.
	CheckPassword func(setting func(name string) string, hash string, returning bool) catalog.Refusal
	// InitialSettings returns the settings of a cluster that this node bootstraps, as name-value pairs. It is called
	// after Prepare, and may be nil.
	InitialSettings func() []string
	// Configured holds the cluster-wide settings that this node's flags or file name, as name-value pairs.
	Configured []string
	// Prepare, if not nil, is called before the node bootstraps or joins a cluster. If it fails, so does Start.
	//
	// If epochs is not nil, it holds the epoch of each shard in slots, and Prepare may load data into them. Prepare
	// reports whether it did. Loading is allowed in two cases: the node is about to bootstrap (other nodes wait in the
	// meantime), or it is returning as the only member and has nothing on its Disk.
	Prepare func(ctx context.Context, slots *topology.Slots, epochs []uint64) (loaded bool, err error)
}

// initialSettings returns the result of InitialSettings, or nil if InitialSettings is nil.
func (o *BootstrapOptions) initialSettings() []string {
	if o.InitialSettings == nil {
		return nil
	}
	return o.InitialSettings()
}

// A node without a fixed control port uses the first free port in this range. The range lies below the discovery ports,
// so it does not collide with the ports that other nodes derive from typical client ports.
const (
	firstActorPort = membership.DiscoveryPort - actorPortSpan
	actorPortSpan  = 64
)

var errExpect = errors.New("--bootstrap-expect requires --join with the addresses of the expected nodes")

// checkAndSetDefaults validates the options, and fills in the default name.
func (o *Options) checkAndSetDefaults() error {
	switch {
	case o.Expect > 0 && len(o.Join) == 0:
		return errExpect
	case o.Expect < 0 || o.Expect > topology.MaxMembers:
		return fmt.Errorf("invalid --bootstrap-expect %d: a cluster has 1 to %d nodes", o.Expect, topology.MaxMembers)
	}
	if n := o.Slots.Shards(); n < 1 || n > catalog.MaxShards {
		return fmt.Errorf("cannot use %d shards: the number must be between 1 and %d", n, catalog.MaxShards)
	}
	if o.Isolated {
		o.Network, o.Bind = network.Unplugged{Network: o.Network}, "127.0.0.1"
	}
	o.Name = cmp.Or(o.Name, nodeName(o.Host, o.ClientPort))
	return nil
}

// nodeName returns a node's default name. A node that restarts on the same host and port therefore keeps its name.
func nodeName(host string, port int) string {
	clean := strings.Map(func(r rune) rune {
		if r == ':' || r == '%' {
			return '-'
		}
		return r
	}, host)
	return fmt.Sprintf("%s-%d", clean, port)
}

// OnLoopback reports whether the node's traffic to other nodes stays on this machine.
func (o *Options) OnLoopback() bool {
	ip := net.ParseIP(o.Host)
	return ip != nil && ip.IsLoopback() || o.Host == "localhost"
}
