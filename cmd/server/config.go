package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/migrate/mover"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Config is the startup configuration of a node.
type Config struct {
	Bind            string // see gateway.BindAddresses
	Port            int
	PortExplicit    bool // Port was set explicitly, so never fall back to another port
	ClusterModePort int  // port for cluster-mode clients; 0 picks a free port
	// KeyPatterns holds the key patterns of a new cluster. It may be nil.
	KeyPatterns *topology.KeyPatterns
	// DerivedPorts lists, by flag name, the ports that are derived from the client port (see gateway.DerivedPort)
	// instead of being taken from this configuration.
	DerivedPorts []string
	// ClusterEnabled makes Port serve cluster-mode clients. A separate cluster-mode port is then opened only if
	// ClusterModePort is set.
	ClusterEnabled bool
	Shards         int  // initial number of shards in a new cluster; 0 means DefaultShards
	Loops          int  // number of event loops; 0 means DefaultLoops
	Portable       bool // see eventloop.Options
	ColdKeys       int  // see coordinator.Options
	DedicatedProcs bool // see eventloop.Options
	// Network is where the node listens and dials. If it is nil, the node uses the operating system's network. Any
	// other network requires Portable.
	Network network.Network
	ClientConfig
	Logger *slog.Logger
	// Notify receives human-readable messages about loads, saves and shutdown progress. Progress receives the reason
	// that startup is waiting. Either may be nil.
	Notify, Progress func(string)
	Level            *slog.LevelVar // level of Logger, for CONFIG SET loglevel; nil if it is fixed
	Dump             DumpConfig
	// Disk holds the data directory, the RDB file and temporary files. If it is nil, the operating system's is used.
	// Configuration, TLS, ACL and secret files always come from the operating system.
	Disk vfs.Disk
	// OpenStore returns the store of the backup archive at a URL. If it is nil, the function OpenStore is used.
	OpenStore func(url string) (objectstore.Store, error)
	// PeerListener accepts connections from other nodes. The node opens it itself, unless Test.JoinCatalog is set.
	PeerListener net.Listener
	// Cluster configures cluster membership. It must not be nil.
	Cluster *ClusterConfig
	// Clock is the node's source of time. If it is nil, the node uses the operating system's.
	Clock *clock.Clock
	Test  TestHooks
}

// TestHooks changes the behavior of a node for tests. The zero value changes nothing.
type TestHooks struct {
	// Slots, if not nil, holds the shards of a new cluster, instead of Config.Shards and Config.KeyPatterns.
	Slots *topology.Slots
	// CommitDelay, if not nil, gives the node a log and delays the commit of every change, which simulates a disk or a
	// replica. With a delay of 0, changes commit immediately.
	CommitDelay *time.Duration
	// SliceSize, if not 0, moves every command that handles more than one element off its event loop, and makes it
	// process SliceSize elements per step. 64 bytes of a string count as one element. Time slices end early too.
	SliceSize int
	// JoinCatalog, if not nil, replaces Raft and gossip. The node does not replicate, and its topology comes from calls
	// to Node.ApplyTopology. settings holds the name-value pairs with which the node would bootstrap a cluster.
	JoinCatalog func(n *Node, settings []string) (TestCatalog, error)
	// MoveCommitter ends the shard moves of a node with JoinCatalog.
	MoveCommitter mover.Committer
	// BeforeMoveFrame, if not nil, is called before a move sends a frame with a body of the given size. It may sleep.
	BeforeMoveFrame func(bytes int)
	// Commands are added to the commands that sessions execute themselves.
	Commands []session.Command
	// Programs are added to the multi-shard commands.
	Programs []saga.Command
	// ShardCommands are added to the commands that run on shards.
	ShardCommands []engine.Command
	// Shadows checks the change record of every command; see coordinator.Options.Shadows.
	Shadows bool
	// WrapSagas, if not nil, returns the implementation of sagas that sessions use instead of the real one.
	WrapSagas func(session.Sagas) session.Sagas
	// CPUTime, if not nil, returns the time that the node has used of a simulated machine with one core.
	CPUTime func() time.Duration
	// OnTopology, if not nil, receives each topology before the node applies it.
	OnTopology func(*topology.Topology)
	// SharedLoops is passed to the portable driver; see eventloop.Options.
	SharedLoops bool
	// The remaining hooks, if not nil, can stall one part of a node by blocking. Only the portable driver calls those
	// for event loops.
	BeforeIteration, BeforeReplicationIteration, BeforeTopology, AfterTick func()
}

// TestCatalog is a node's access to a catalog that a test provides; see servertest.Catalog.
type TestCatalog interface {
	nodeCatalog
	control.Cluster
	// Run delivers the catalog's current state to s before it returns, and all changes afterwards.
	Run(s cluster.Subscriber)
}

// ConsoleConfig configures the HTTP port that serves the web console and the monitoring endpoints. The zero value
// disables both, and alerts as well.
type ConsoleConfig struct {
	Port     int  // 0 disables the port
	Explicit bool // Port is required; otherwise any free port may be used instead
}

// ClientConfig configures client authentication, resource limits and the console.
type ClientConfig struct {
	TLSOnly     bool // Port accepts only TLS connections
	RequirePass string
	Users       users.Config
	MaxClients  int
	EnableDebug string // enable-debug-command: no, yes or local
	Console     ConsoleConfig
	// ClientFiles are the TLS files to include in suggested commands if the node accepts only TLS connections.
	ClientFiles suggest.Files
	// MaxMemory and MaxMemoryPolicy use the syntax of CONFIG SET. An empty MaxMemory is derived from ContainerMemory.
	MaxMemory, MaxMemoryPolicy string
	// ContainerMemory is the result of memory.ContainerLimit: a number of bytes, or 0 if there is no limit.
	ContainerMemory int64
	// Settings holds the initial values of other settings by name, in the syntax of CONFIG SET.
	Settings map[string]string
}

// Upper bounds enforced by Config.Validate.
const (
	maxShards     = 1024
	maxMaxClients = 1 << 20
)

const defaultEvictionPolicy = "noeviction"

// DefaultConfig returns the default startup configuration, which is that of an isolated node.
func DefaultConfig() Config {
	return Config{
		Bind: "127.0.0.1", Port: 6379, Cluster: &ClusterConfig{Cluster: "troupe", Isolated: true},
		ClientConfig: ClientConfig{MaxClients: 10000, EnableDebug: "no", MaxMemoryPolicy: defaultEvictionPolicy},
	}
}

// Validate returns an error that describes the first invalid value in c, if any.
func (c *Config) Validate() error {
	switch {
	case c.Port < 0 || c.Port > 65535:
		return fmt.Errorf("--port %d: must be between 0 (any free port) and 65535", c.Port)
	case c.ClusterModePort < 0 || c.ClusterModePort > 65535:
		return fmt.Errorf("--cluster-mode-port %d: must be between 0 (any free port) and 65535", c.ClusterModePort)
	case c.Shards < 0 || c.Shards > maxShards:
		return fmt.Errorf("--shards %d: must be between 1 and %d", c.Shards, maxShards)
	case c.MaxClients < 1 || c.MaxClients > maxMaxClients:
		return fmt.Errorf("--maxclients %d: must be between 1 and %d", c.MaxClients, maxMaxClients)
	case c.EnableDebug != "no" && c.EnableDebug != "yes" && c.EnableDebug != "local":
		return fmt.Errorf("--enable-debug-command %s: must be no, yes or local", c.EnableDebug)
	case c.Users.ResetLabel != "" && (!membership.IsValidName(c.Users.ResetLabel) || c.Users.ResetLabel[0] == '-'):
		return fmt.Errorf("--reset-access needs a label, such as today's date, which %w", membership.ErrInvalidName)
	case c.Users.ResetLabel != "" && c.RequirePass == "":
		return errors.New("--reset-access needs the default user's new password in --requirepass or --requirepass-file")
	case c.MaxMemory != "" && config.Validate("maxmemory", c.MaxMemory) != "":
		return fmt.Errorf("--maxmemory %s: must be a size such as 2gb, or 0 for no limit", c.MaxMemory)
	}
	if reason := config.Validate("maxmemory-policy", c.MaxMemoryPolicy); reason != "" {
		return fmt.Errorf("--maxmemory-policy %s: %s", c.MaxMemoryPolicy, reason)
	}
	return nil
}

// DefaultShards returns the number of shards with which a node that has the given number of event loops starts a
// cluster. Two loops must wait for each other whenever their commands share a shard, which with 16 shards is almost
// always the case for ten keys. More shards make a command on several keys more expensive, however, so a single loop
// gets few. The numbers were chosen with `troupe bench loops`.
func DefaultShards(loops int) int {
	switch {
	case loops == 1:
		return 16
	case loops < 8:
		return 128
	}
	return 256
}

// DefaultLoops returns the default number of event loops, which is one per two CPUs. With fewer loops than CPUs, each
// loop handles more work per wakeup.
func DefaultLoops() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// ClusterConfig configures a node's cluster membership.
type ClusterConfig struct {
	Name, Cluster, Zone string // the names of this node, its cluster and its zone
	// Host is the address at which peers and clients reach this node.
	Host                            string
	PeerPort, GossipPort, ActorPort int
	Dir                             string   // the data directory, or "" if the node keeps nothing on disk
	Join                            []string // gossip addresses of other nodes
	Expect                          int      // see cluster.Options
	Founders                        []string // see cluster.Options
	ReplicationFactor               int      // applies if this node bootstraps the cluster; 0 means the default
	Witness                         bool
	Discoverable                    bool // see cluster.Options
	Secret                          nodeauth.Secret
	TLS                             *certs.NodeOptions // nil if traffic between nodes is not encrypted
	// Isolated makes the node a cluster of one that opens no ports for other nodes. Host and those ports are ignored.
	Isolated bool
	// AllowEphemeral lets a data node without a log join a cluster in which other data nodes have one.
	AllowEphemeral bool
	// JoinOptions, if not nil, returns the flags besides --cluster and --join with which a new node runs like the given
	// members. They are included in the suggested join command.
	JoinOptions func(suggest.Members) []string
	// NeededDiskSpace, if not 0, delays the start until Dir can be written and has this many free bytes.
	NeededDiskSpace int64

	rejoining bool              // set by RejoinConfig; the password may have changed since the process started
	memoryLog cluster.MemoryLog // set by RejoinConfig
}

// DumpConfig configures the Redis-compatible RDB file in which a node saves the cluster's keys. The zero value disables
// the file.
type DumpConfig struct {
	Dir, Name string
	// Save holds Redis save points, such as "3600 1 300 100". If any are set, the file is also written when the
	// cluster's last node shuts down.
	Save string
	// Load makes the node load the file if it bootstraps a cluster.
	Load bool
	// NoLog disables the on-disk log even if Cluster.Dir is set, for a node that persists no keys and so has no save
	// points either. Otherwise Sync is the appendfsync policy, with "" meaning the default.
	NoLog bool
	Sync  string
}

// initialSlots returns the shards of a new cluster.
func (c *Config) initialSlots() *topology.Slots {
	shards := cmp.Or(c.Shards, DefaultShards(cmp.Or(c.Loops, DefaultLoops())))
	return cmp.Or(c.Test.Slots, topology.EvenSlots(shards).WithKeyPatterns(c.KeyPatterns))
}
