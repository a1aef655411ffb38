package server

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/commands"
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
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Config is what a node is started with.
type Config struct {
	Bind            string // see Binds
	Port            int
	PortExplicit    bool // the port was asked for: never take another
	ClusterModePort int  // where it is a node of a Redis Cluster, 0: any free one
	// DerivedPorts lists the ports, by the names of their flags, that are derived from the client port (see
	// DerivedPort) instead of being taken from this configuration.
	DerivedPorts []string
	// ClusterEnabled makes Port one of a Redis Cluster too; without SlotsPort there is no
	// other.
	ClusterEnabled bool
	Shards         int
	Loops          int // event loops, 0: as many as DefaultLoops says
	Portable       bool
	ColdKeys       int  // see coordinator.Options
	DedicatedProcs bool // see netloop.Options
	ClientConfig
	Logger *slog.Logger
	// Say is told, in words for a person, what the node has done and how far a shutdown is, and Progress what
	// it waits for while it starts. Both may be nil.
	Notify, Progress func(string)
	Level            *slog.LevelVar // of Logger, for CONFIG SET loglevel; nil: it stays
	Dump             DumpConfig
	// Streams is the listening socket for the streams of other nodes, nil: there are
	// none, or Cluster has them.
	PeerListener *net.TCPListener
	// StreamTLS is mutual TLS for them, nil: they are plain.
	PeerTLS *PeerTLS
	// Cluster is how the node takes part in a cluster, nil: it does not.
	Cluster *ClusterConfig
}

// ConsoleConfig is where the node has its page for people, and what monitoring asks for. With its zero value the node raises no alerts either.
type ConsoleConfig struct {
	Port     int  // 0: there is none
	Explicit bool // Port must be used; otherwise any free port is
}

// Access is what clients may do, how much they may take, and where people look.
type ClientConfig struct {
	TLSOnly     bool // Port speaks TLS
	RequirePass string
	Users       UsersConfig
	MaxClients  int
	EnableDebug string // enable-debug-command: no, yes or local
	Console     ConsoleConfig
	// ClientFiles are the files that suggested commands name if the node accepts only TLS connections.
	ClientFiles suggest.Files
	// MaxMemory and MaxMemoryPolicy are as CONFIG SET takes them. An empty MaxMemory is derived from ContainerMemory.
	MaxMemory, MaxMemoryPolicy string
	// ContainerMemory is the result of ContainerMemoryLimit: a number of bytes, or 0 if there is no limit.
	ContainerMemory int64
	// Settings are the first values of further settings, by name, as CONFIG SET takes them.
	Settings map[string]string
}

// Bounds of what a node can be started with.
const (
	maxShards     = 1024
	maxMaxClients = 1 << 20
)

// DefaultConfig returns what a node is started with where nothing else is asked for.
func DefaultConfig() Config {
	return Config{Bind: "127.0.0.1", Port: 6379, Shards: DefaultShards, ClientConfig: ClientConfig{
		MaxClients: 10000, EnableDebug: "no", MaxMemoryPolicy: "noeviction",
	}}
}

// Validate tells what a node cannot be started with.
func (c *Config) Validate() error {
	switch {
	case c.Port < 0 || c.Port > 65535:
		return fmt.Errorf("--port %d: a port is a number from 0 (any free one) to 65535", c.Port)
	case c.ClusterModePort < 0 || c.ClusterModePort > 65535:
		return fmt.Errorf("--cluster-mode-port %d: a port is a number from 0 (any free one) to 65535", c.ClusterModePort)
	case c.Shards < 1 || c.Shards > maxShards:
		return fmt.Errorf("--shards %d: give a number from 1 to %d", c.Shards, maxShards)
	case c.MaxClients < 1 || c.MaxClients > maxMaxClients:
		return fmt.Errorf("--maxclients %d: give a number from 1 to %d", c.MaxClients, maxMaxClients)
	case c.EnableDebug != "no" && c.EnableDebug != "yes" && c.EnableDebug != "local":
		return fmt.Errorf("--enable-debug-command %s: give no, yes or local", c.EnableDebug)
	case c.MaxMemory != "" && config.Validate("maxmemory", c.MaxMemory) != "":
		return fmt.Errorf("--maxmemory %s: give a number of bytes, such as 2gb; 0 is no limit", c.MaxMemory)
	}
	if reason := config.Validate("maxmemory-policy", c.MaxMemoryPolicy); reason != "" {
		return fmt.Errorf("--maxmemory-policy %s: %s", c.MaxMemoryPolicy, reason)
	}
	return nil
}

// DefaultShards is the number of shards where none is asked for: see the bench
// section of README for the measurement.
const DefaultShards = 16

// ShardsFor returns the number of shards for a cluster that begins with so many nodes: a power of two, with which each has four
// or more. So sizes can be levelled, and the cluster can grow fourfold.
func ShardsFor(nodes int) int {
	const perNode = 4
	shards := DefaultShards
	for shards < maxShards && shards/perNode < nodes {
		shards *= 2
	}
	return shards
}

// tickEvery is how often shards look for expired keys and memory to free.
const tickInterval = 100 * time.Millisecond

// reapEvery is after how many ticks clients are looked at that may have to go.
const ticksPerSecond = 10

// Gateway is a running node.
type Gateway struct {
	Node   *coordinator.Node
	Server *session.Server

	sagas     *coordinator.Coordinators
	peers     *peer.Network
	hub       *pubsub.Hub
	driver    eventloop.Driver
	movers    *moveManager
	member    *member // nil: it is in no cluster
	rdb       *rdbManager
	snapshots *snapshot.Service
	listeners listeners
	log       *slog.Logger
	logLines  *stats.LogBuffer // The recent lines of log, for the console.
	ticks     tickState
	files     fileBudget
	console   *console.Console // nil: there is none
	shutdown  *shutdown
	storage   storage
}

// ticks is the goroutine that sends beats, and what these have told other nodes.
type tickState struct {
	stop, done chan struct{}
	memory     memoryReporter
}

// Start starts a node that serves clients when it returns.
func Start(cfg Config) (*Gateway, error) { return Join(context.Background(), cfg) }

// Join is Start for a node that is to be in a cluster: it is a member when Join
// returns. ctx ends the waiting for others.
func Join(ctx context.Context, cfg Config) (*Gateway, error) {
	g := &Gateway{ticks: tickState{stop: make(chan struct{}), done: make(chan struct{})}}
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
	if err := g.listeners.listen(&cfg); err != nil {
		g.listeners.close()
		return nil, err
	}
	if err := g.start(ctx, &cfg); err != nil {
		g.teardown()
		return nil, g.Target().CompleteError(err)
	}
	return g, nil
}

// start puts the node together, makes it a member of its cluster, if it is to be in one,
// and serves clients.
func (g *Gateway) start(ctx context.Context, cfg *Config) error {
	if err := g.prepare(cfg); err != nil {
		return err
	}
	send, stopActor, err := g.spawnTickActor()
	if err != nil {
		return err
	}
	g.Server.SetLoading("it looks for its cluster")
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
		if err := g.listeners.serve(g); err != nil {
			return err
		}
	}
	go g.runTicker(send, stopActor)
	go g.runWatchdog()
	g.storage.redisSync.upstream.Start()
	return nil
}

// prepare makes everything that a node has but its shards: how many those are, its
// cluster may have to say.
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
	g.Server.ACL.Describe = commands.DescribeClient
	g.initPeers(cfg, tracking.Piggybacker{Tracker: tracker})
	g.snapshots = snapshot.New(g.Server, commands.RedisVersion)
	g.storage.redisSync = g.newRedisSync()
	g.hub.Attach(g.Server)
	tracker.Attach(g.Server)
	g.Server.Shutdown, g.Server.Saver = g.shutdown, g.rdb
	node.Env.OnFlushAll = g.rdb.onFlushAll
	return g.startLoops(cfg)
}

// open gives the node its shards, and what its cluster knows.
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
func (g *Gateway) Addr() *net.TCPAddr { return g.listeners.clientAddr }

// SlotsAddr returns the address that clients of a Redis Cluster connect to.
func (g *Gateway) ClusterModeAddr() *net.TCPAddr { return g.listeners.clusterModeAddr }

// DefaultLoops returns how many event loops suit the machine: with one for every other
// processor, each has more to do when it wakes up.
func DefaultLoops() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// startLoops starts the event loops.
func (g *Gateway) startLoops(cfg *Config) error {
	g.Server.NonLoopback = g.listeners.Remote
	loops := cfg.Loops
	if loops == 0 {
		loops = DefaultLoops()
	}
	if err := g.configure(cfg, loops); err != nil {
		return err
	}
	keepAlive := func() int { return g.Server.Limits.Load().KeepAlive }
	var err error
	if g.driver, err = eventloop.New(eventloop.Options{Loops: loops, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Log: g.storage.log}, g.Server, keepAlive); err != nil {
		return err
	}
	g.peers.Attach(g.driver)
	return nil
}

// startConsole serves the page for people, also while the node waits for others.
func (g *Gateway) startConsole(cfg *Config) (err error) {
	g.Server.Samples.RecentLog = g.logLines
	if cfg.Console == (ConsoleConfig{}) {
		return nil
	}
	c := console.Config{
		Certs: g.listeners.certs, Bind: g.listeners.internalHost(cfg), Port: cfg.Console.Port, PortGiven: cfg.Console.Explicit, Server: g.Server, Log: cfg.Logger,
		Connect: func(open eventloop.Opener) (net.Conn, error) { return eventloop.Connect(g.driver, open) },
		Dir:     g.storage.dir, Publish: func(channel, message string) { g.hub.Announce(channel, message) },
	}
	if g.listeners.clientAddr.Port == 0 && !c.PortGiven { // the page would let in who may not use the Unix socket
		c.Port = 0
	}
	if cfg.Cluster != nil {
		c.Secret = cfg.Cluster.Secret
	}
	c.CertExpiry, c.MaxConns = g.listeners.certExpiry(cfg.Cluster), g.files.console
	g.console, err = console.Start(c)
	return err
}

// PageOf returns where a node's page is, nil: it has none.
func (g *Gateway) ConsoleAddr() *net.TCPAddr {
	if g.console == nil {
		return nil
	}
	return g.console.Addr()
}

// tick sends beats until the node stops. It then stops the actor, because a late beat would use what is being closed.
func (g *Gateway) runTicker(send func(tickMessage), stopActor func() error) {
	defer close(g.ticks.done)
	t := time.NewTicker(tickInterval)
	defer t.Stop()
	for {
		select {
		case now := <-t.C:
			send(tickMessage{now})
		case <-g.ticks.stop:
			if err := stopActor(); err != nil {
				g.log.Warn("background work did not stop in time", "error", err)
			}
			return
		}
	}
}

// beat is the n-th time that the node does what is due without being asked.
func (g *Gateway) onTick(at time.Time, n int) {
	now := at.UnixMilli()
	g.Node.Tick(now, tickInterval/4) // the share that Redis gives to expiry
	g.sagas.Tick(now)
	if g.Server.Fenced() {
		g.sagas.Fence()
		g.Server.EachShard((*engine.Engine).RejectWaiters)
	}
	g.Server.Tracker.Tick()
	g.Server.Sample(now)
	g.Node.Env.Memory.EnforceLimit(&g.Node.Env.Config.Load().Eviction, tickInterval/2)
	g.Server.WatchScripts(now)
	if p := g.storage.replication; p != nil {
		if !g.Server.Fenced() {
			p.Expire()
		}
		p.Collect(tickInterval / 4)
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
}

// Stop ends the node: connections are closed after their replies were sent.
func (g *Gateway) Stop() {
	close(g.ticks.stop)
	<-g.ticks.done
	g.teardown()
}

// end ends what has been started.
func (g *Gateway) teardown() {
	g.listeners.close()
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
	if g.driver != nil {
		g.driver.Close()
	}
	if g.peers != nil {
		g.peers.Wait()
	}
	g.rdb.stop()
	if g.storage.replication != nil { // nothing leaves the node any more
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
