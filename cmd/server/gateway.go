package server

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/auth"
	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/commands/connection"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/gateway/version"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Config is the startup configuration of a node.
type Config struct {
	Bind            string // see gateway.BindAddresses
	Port            int
	PortExplicit    bool // Port was set explicitly, so never fall back to another port
	ClusterModePort int  // port for cluster-mode clients; 0 picks a free port
	// DerivedPorts lists, by flag name, the ports that are derived from the client port (see gateway.DerivedPort)
	// instead of being taken from this configuration.
	DerivedPorts []string
	// ClusterEnabled makes Port serve cluster-mode clients. A separate cluster-mode port is then opened only if
	// ClusterModePort is set.
	ClusterEnabled bool
	Shards         int
	Loops          int // number of event loops; 0 means DefaultLoops
	Portable       bool
	ColdKeys       int  // see coordinator.Options
	DedicatedProcs bool // see eventloop.Options
	ClientConfig
	Logger *slog.Logger
	// Notify receives human-readable messages about loads, saves and shutdown progress. Progress receives the reason
	// that startup is waiting. Either may be nil.
	Notify, Progress func(string)
	Level            *slog.LevelVar // level of Logger, for CONFIG SET loglevel; nil if it is fixed
	Dump             DumpConfig
	// PeerListener accepts connections from other nodes. It is nil if there are no peers, or if the listener is opened
	// from the Cluster configuration.
	PeerListener *net.TCPListener
	// PeerTLS configures mutual TLS for peer connections. If it is nil, they are not encrypted.
	PeerTLS *PeerTLS
	// Cluster configures cluster membership. If it is nil, the node does not join a cluster.
	Cluster *ClusterConfig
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
	Users       UsersConfig
	MaxClients  int
	EnableDebug string // enable-debug-command: no, yes or local
	Console     ConsoleConfig
	// ClientFiles are the TLS files to include in suggested commands if the node accepts only TLS connections.
	ClientFiles suggest.Files
	// MaxMemory and MaxMemoryPolicy use the syntax of CONFIG SET. An empty MaxMemory is derived from ContainerMemory.
	MaxMemory, MaxMemoryPolicy string
	// ContainerMemory is the result of ContainerMemoryLimit: a number of bytes, or 0 if there is no limit.
	ContainerMemory int64
	// Settings holds the initial values of other settings by name, in the syntax of CONFIG SET.
	Settings map[string]string
}

// Upper bounds enforced by Config.Validate.
const (
	maxShards     = 1024
	maxMaxClients = 1 << 20
)

// DefaultConfig returns the default startup configuration.
func DefaultConfig() Config {
	return Config{Bind: "127.0.0.1", Port: 6379, Shards: DefaultShards, ClientConfig: ClientConfig{
		MaxClients: 10000, EnableDebug: "no", MaxMemoryPolicy: "noeviction",
	}}
}

// Validate returns an error that describes the first invalid value in c, if any.
func (c *Config) Validate() error {
	switch {
	case c.Port < 0 || c.Port > 65535:
		return fmt.Errorf("--port %d: must be between 0 (any free port) and 65535", c.Port)
	case c.ClusterModePort < 0 || c.ClusterModePort > 65535:
		return fmt.Errorf("--cluster-mode-port %d: must be between 0 (any free port) and 65535", c.ClusterModePort)
	case c.Shards < 1 || c.Shards > maxShards:
		return fmt.Errorf("--shards %d: must be between 1 and %d", c.Shards, maxShards)
	case c.MaxClients < 1 || c.MaxClients > maxMaxClients:
		return fmt.Errorf("--maxclients %d: must be between 1 and %d", c.MaxClients, maxMaxClients)
	case c.EnableDebug != "no" && c.EnableDebug != "yes" && c.EnableDebug != "local":
		return fmt.Errorf("--enable-debug-command %s: must be no, yes or local", c.EnableDebug)
	case c.MaxMemory != "" && config.Validate("maxmemory", c.MaxMemory) != "":
		return fmt.Errorf("--maxmemory %s: must be a size such as 2gb, or 0 for no limit", c.MaxMemory)
	}
	if reason := config.Validate("maxmemory-policy", c.MaxMemoryPolicy); reason != "" {
		return fmt.Errorf("--maxmemory-policy %s: %s", c.MaxMemoryPolicy, reason)
	}
	return nil
}

// DefaultShards is the default number of shards. It was chosen by benchmarking.
const DefaultShards = 16

// ShardsFor returns the number of shards for a cluster that starts with the given number of nodes. The result is a
// power of two that gives each node at least four shards, up to maxShards, so that load can be balanced and the cluster
// can grow fourfold.
func ShardsFor(nodes int) int {
	const perNode = 4
	shards := DefaultShards
	for shards < maxShards && shards/perNode < nodes {
		shards *= 2
	}
	return shards
}

// ticksPerSecond is the number of ticks between runs of the once-per-second work, such as closing idle clients.
const ticksPerSecond = 10

// Gateway is a running node.
type Gateway struct {
	Node   *coordinator.Node
	Server *session.Server

	sagas     *coordinator.Coordinators
	peers     *peer.Network
	hub       *pubsub.Hub
	gateways  *gateway.Supervisor
	driver    eventloop.Driver
	failure   atomic.Pointer[error] // see Err
	movers    *moveManager
	member    *member // nil if the node is not in a cluster
	rdb       *rdbManager
	snapshots *snapshot.Service
	listeners *gateway.Listeners
	certs     *auth.TLSSource // nil if no client port uses TLS
	log       *slog.Logger
	logLines  *stats.LogBuffer // recent log lines, for the console
	ticks     tickState
	files     fileBudget
	console   *console.Console // nil if the console is disabled
	shutdown  *shutdown
	storage   storage
}

// tickState controls the periodic work and holds the memory state that ticks report to other nodes.
type tickState struct {
	actor  *gateway.Maintenance
	stop   chan struct{} // stops the watchdog
	memory memoryReporter
}

// Start starts a node. The node is serving clients when Start returns.
func Start(cfg Config) (*Gateway, error) { return Join(context.Background(), cfg) }

// Join is like Start, but ctx can cancel the wait for other nodes. If cfg.Cluster is set, the node is a cluster member
// when Join returns successfully.
func Join(ctx context.Context, cfg Config) (*Gateway, error) {
	g := &Gateway{ticks: tickState{stop: make(chan struct{})}}
	if cfg.Logger != nil {
		g.logLines = stats.NewLogBuffer(cfg.Logger.Handler())
		cfg.Logger = slog.New(suggest.LogHandler(g.logLines, g.Target))
	}
	g.log, cfg.Notify, cfg.Progress = cfg.Logger, g.withTarget(cfg.Notify), g.withTarget(cfg.Progress)
	if cfg.Cluster != nil && cfg.Cluster.Witness {
		cfg.Dump = DumpConfig{NoLog: true}
	}
	g.shutdown = &shutdown{g: g, notifier: cfg.Notify, done: make(chan struct{})}
	g.rdb = newRDBManager(g, cfg)
	var err error
	if g.listeners, err = listen(&cfg); err != nil {
		return nil, err
	}
	if err := g.start(ctx, &cfg); err != nil {
		g.teardown()
		return nil, g.Target().CompleteError(err)
	}
	return g, nil
}

// start assembles the node, joins its cluster if one is configured, and begins serving clients.
func (g *Gateway) start(ctx context.Context, cfg *Config) error {
	if err := g.prepare(cfg); err != nil {
		return err
	}
	g.Server.SetLoading("looking for the cluster")
	if err := g.startConsole(cfg); err != nil {
		return err
	}
	accepting, err := g.joinAndLoad(ctx, cfg)
	if err != nil {
		return err
	}
	if err := g.rdb.publishFunctions(ctx); err != nil {
		return err
	}
	g.rdb.start(ctx)
	if err := g.Server.FinishLoading(func() error { return g.openShards(cfg) }); err != nil {
		return err
	}
	g.rdb.checkFiles()
	if cfg.PeerListener != nil {
		g.peers.Serve(cfg.PeerListener)
	}
	if !accepting {
		if err := g.acceptClients(); err != nil {
			return err
		}
	}
	if g.ticks.actor, err = gateway.StartMaintenance(g.Node.System, g.onTick); err != nil {
		return err
	}
	go g.runWatchdog()
	g.storage.redisSync.upstream.Start()
	return nil
}

// prepare creates every part of the node except its shards, because the shard count may not be known until the node has
// joined its cluster.
func (g *Gateway) prepare(cfg *Config) error {
	locals := slices.Concat(session.Commands, commands.Commands, pubsub.Commands, tracking.Commands, downstream.Commands, upstream.Commands)
	tracker := tracking.New()
	g.hub = pubsub.New()
	if err := g.storage.open(cfg); err != nil {
		return err
	}
	o := coordinator.Options{
		Seed: rand.Uint64(), Locals: localSpecs(locals), Programs: slices.Concat(commands.Programs, snapshot.Programs, upstream.Programs),
		Effects: g.hub, Config: engine.DefaultConfig(), Logger: cfg.Logger,
		ColdKeys: cfg.ColdKeys, Log: g.storage.log, Tracking: &tracker.Tracking,
	}
	if cfg.Cluster != nil {
		o.Promote = func(of topology.IncarnationID) *coordinator.RecoveredState { return g.promoteOnFailover(of) }
		o.RetainAsReplica = func(shard int, epoch uint64, ks *keyspace.Keyspace) { g.storage.replication.Retain(shard, epoch, ks) }
		o.AcceptSwitchover = func(of topology.IncarnationID, shards []int) map[int]replay.Shard {
			return g.promoteOnSwitchover(of, shards)
		}
	}
	if g.storage.dir != "" {
		o.RecoverShard = g.storage.takeShard
	}
	node, err := coordinator.Start(o)
	if err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	g.Node = node
	node.Env.Liveness.Wall = func() int64 { return time.Now().UnixMilli() }
	if err := configureTestSlices(node.Env); err != nil {
		return err
	}
	if g.sagas, err = coordinator.NewCoordinators(node.System, node.Env); err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	g.Server = session.NewServer(node.Env, g.sagas, locals)
	g.Server.Ports.Target = clientTarget(&g.listeners.ListenInfo, cfg)
	node.Env.Liveness.Fenced = g.Server.Fenced
	g.Server.ACL.Describe = connection.DescribeClient
	g.initPeers(cfg, tracking.Piggybacker{Tracker: tracker})
	g.snapshots = snapshot.New(g.Server, version.Redis)
	g.storage.redisSync = g.newRedisSync()
	g.hub.Attach(g.Server)
	tracker.Attach(g.Server)
	g.Server.Shutdown, g.Server.Saver = g.shutdown, g.rdb
	node.Env.OnFlushAll = g.rdb.onFlushAll
	return g.startLoops(cfg)
}

// openShards opens the node's shards, resumes recovered transactions, and starts applying the cluster's state.
func (g *Gateway) openShards(cfg *Config) error {
	if err := g.Node.Open(cfg.Shards, g.rdb.takeKeyspaces()); err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	g.sagas.AttachShards()
	if g.storage.recoveredTxns != nil {
		g.storage.recoveredTxns.RestoreParticipants(g.sagas)
	}
	if g.member != nil {
		g.startReplication(cfg)
		g.member.run()
		g.storage.durability.retainHandedOffShards()
		g.shutdown.setMember(g.member)
		return cfg.Users.reconcile(g)
	}
	return nil
}

func localSpecs(list []session.Command) []*command.Spec {
	specs := make([]*command.Spec, len(list))
	for i := range list {
		specs[i] = list[i].Spec
	}
	return specs
}

// Addr returns the address that clients connect to.
func (g *Gateway) Addr() *net.TCPAddr { return g.listeners.Addr }

// ClusterModeAddr returns the address that cluster-mode clients connect to.
func (g *Gateway) ClusterModeAddr() *net.TCPAddr { return g.listeners.ClusterModeAddr }

// DefaultLoops returns the default number of event loops, which is one per two CPUs. With fewer loops than CPUs, each
// loop handles more work per wakeup.
func DefaultLoops() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// startLoops applies the startup configuration and starts the event loops.
func (g *Gateway) startLoops(cfg *Config) error {
	g.Server.NonLoopback = g.listeners.Remote
	loops := cfg.Loops
	if loops == 0 {
		loops = DefaultLoops()
	}
	if err := g.configure(cfg, loops); err != nil {
		return err
	}
	var err error
	g.gateways, err = gateway.Start(gateway.Options{
		System: g.Node.System, Server: g.Server, Escalate: g.shutDownAfterFailure,
		Loops: eventloop.Options{
			Loops: loops, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Log: g.storage.log,
		},
	})
	if err != nil {
		return err
	}
	g.driver = g.gateways.Driver()
	g.peers.Attach(g.driver)
	return nil
}

// startConsole starts the web console. It is called before the node joins its cluster, so that the console is available
// while the node waits for peers.
func (g *Gateway) startConsole(cfg *Config) (err error) {
	g.Server.Samples.RecentLog = g.logLines
	if cfg.Console == (ConsoleConfig{}) {
		return nil
	}
	c := console.Config{
		Certs: g.certs, Bind: cfg.internalHost(g.listeners.Hosts), Port: cfg.Console.Port, PortGiven: cfg.Console.Explicit, Server: g.Server, Log: cfg.Logger,
		Connect: func(open eventloop.Opener) (net.Conn, error) { return eventloop.Connect(g.driver, open) },
		Dir:     g.storage.dir, Publish: func(channel, message string) { g.hub.Announce(channel, message) },
	}
	if g.listeners.Addr.Port == 0 && !c.PortGiven { // a TCP console would bypass the Unix socket's permissions
		c.Port = 0
	}
	if cfg.Cluster != nil {
		c.Secret = cfg.Cluster.Secret
	}
	c.CertExpiry, c.MaxConns = g.certExpiry(cfg.Cluster), g.files.console
	g.console, err = console.Start(c)
	return err
}

// ConsoleAddr returns the address of the web console, or nil if it is disabled.
func (g *Gateway) ConsoleAddr() *net.TCPAddr {
	if g.console == nil {
		return nil
	}
	return g.console.Addr()
}

// shutDownAfterFailure shuts the node down gracefully and makes Err return the cause.
func (g *Gateway) shutDownAfterFailure(cause error) {
	g.failure.CompareAndSwap(nil, &cause)
	g.Shutdown(false)
}

// Err returns the failure that made the node shut itself down, or nil if there was none.
func (g *Gateway) Err() error {
	if cause := g.failure.Load(); cause != nil {
		return *cause
	}
	return nil
}

// onTick runs the node's periodic background work. n is the sequence number of the tick.
func (g *Gateway) onTick(at time.Time, n int) {
	now := at.UnixMilli()
	g.Node.Tick(now, gateway.TickInterval/4) // the same share of time that Redis spends on active expiry
	g.sagas.Tick(now)
	if g.Server.Fenced() {
		g.sagas.Fence()
		g.Server.EachShard((*engine.Engine).RejectWaiters)
	}
	g.Server.Tracker.Tick()
	g.Server.Sample(now)
	g.Node.Env.Memory.EnforceLimit(&g.Node.Env.Config.Load().Eviction, gateway.TickInterval/2)
	g.Server.WatchScripts(now)
	if p := g.storage.replication; p != nil {
		if !g.Server.Fenced() {
			p.Expire()
		}
		p.Collect(gateway.TickInterval / 4)
		g.Server.Memory.Backlog.Store(p.Tick())
		g.ticks.memory.observe(g.Node.Env.Topology.Load(), at)
	}
	if n%ticksPerSecond == 0 {
		g.storage.checkpointIfDue(g.Node.Env.Shards, g.CommandCounter())
		g.storage.expireOutcomes()
		g.storage.pruneSetAside(g.Node.Env.Topology.Load())
		g.Server.ReapIdle(now)
		g.rdb.tick(at)
	}
	g.ticks.memory.broadcast(g, n%ticksPerSecond == 0)
}

// Stop stops the node. It flushes pending replies before it closes client connections.
func (g *Gateway) Stop() {
	close(g.ticks.stop)
	if err := g.ticks.actor.Stop(); err != nil {
		g.log.Warn("background work did not stop in time", "error", err)
	}
	g.teardown()
}

// teardown stops every component that has been started. It is safe to call on a partially started node.
func (g *Gateway) teardown() {
	g.listeners.Close()
	if g.console != nil {
		g.console.Stop()
	}
	g.storage.redisSync.stop()
	g.storage.stop()
	g.rdb.cancel()
	if g.snapshots != nil {
		g.snapshots.Stop()
	}
	if g.Node != nil {
		g.Node.Env.ScriptTracker.KillAll()
	}
	if g.movers != nil {
		g.movers.stop()
	}
	if g.peers != nil {
		g.peers.Stop()
	}
	if g.gateways != nil {
		g.gateways.Stop()
	}
	if g.peers != nil {
		g.peers.Wait()
	}
	g.rdb.stop()
	if g.storage.replication != nil { // safe now, because no more output can leave the node
		g.storage.replication.Stop()
	}
	if g.member != nil {
		g.member.Stop()
	}
	if g.Node != nil {
		g.Node.Stop()
	}
	g.storage.close()
}
