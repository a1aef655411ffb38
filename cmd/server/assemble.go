package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/programs/ft"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/admin/live"
	"github.com/troupedb/troupe/gateway/admin/metrics"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/commands/connection"
	"github.com/troupedb/troupe/gateway/commands/cursors"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/node/watchdog"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
)

// assemble creates the components that do not depend on the cluster, each after its dependencies.
func (n *Node) assemble(ctx context.Context, cfg *Config) (err error) {
	if n.storage, err = lifecycle.NewStorage(n.storageOptions(cfg)); err != nil {
		return err
	}
	if err := n.loadSettings(cfg); err != nil {
		return err
	}
	if err := n.loadTLS(ctx, cfg); err != nil {
		return err
	}
	n.audit = audit.Open(audit.Options{
		Disk: cfg.Disk, Dir: cfg.Cluster.Dir, Clock: cfg.Clock, Logger: cmp.Or(n.log, slog.Default()),
	})
	lease := admission.NewLease(cfg.Clock)
	if err := n.startCoordinators(cfg, lease); err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	n.assembleSessions(cfg, lease)
	n.assembleServices(cfg)
	commands.Register(n.Server, commands.Deps{
		Flushes:  n.flushRecorder(),
		Settings: n.Settings, Info: n.Info, Saver: n.saver, Shutdown: n.shutdown, Hub: n.hub, Tracker: n.tracker,
		Feed: n.snapshots.Feed(), Exporter: n.downstream, Importer: n.upstream, Users: n.users,
		Archiver: n.Archiver, Audit: n.audit, Standby: n.Standby, Diagnostics: n.diagnostics,
	})
	n.Server.Register(cfg.Test.Commands)
	if err := n.followSettings(cfg); err != nil {
		return err
	}
	return n.startGateways(cfg)
}

func (n *Node) storageOptions(cfg *Config) lifecycle.StorageOptions {
	c := cfg.Cluster
	return lifecycle.StorageOptions{
		Dir: c.Dir, Witness: c.Witness, RepairCommand: "troupe repair --dir " + suggest.Quote(c.Dir),
		NoLog: cfg.Dump.NoLog, AwaitRecoveryPoint: n.awaitRecoveryPoint, CommitDelay: cfg.Test.CommitDelay,
		Disk: cfg.Disk, Clock: cfg.Clock, Logger: n.log, RestoreFiles: func() error { return n.cluster.RestoreFiles() },
		KeepTornWrite: strings.EqualFold(cfg.Settings["aof-load-truncated"], "no"),
	}
}

// startCoordinators starts the actor system and the transaction coordinators.
func (n *Node) startCoordinators(cfg *Config, lease *admission.Lease) (err error) {
	opts := coordinator.Options{
		Seed:     rand.Uint64(),
		Programs: slices.Concat(snapshot.Programs, upstream.Programs, standby.Programs, cfg.Test.Programs),
		Locals:   slices.Concat(session.Specs(session.Commands), commands.Specs(), session.Specs(cfg.Test.Commands)),
		Config:   engine.DefaultConfig(), Logger: n.log, ColdKeys: cfg.ColdKeys, Log: n.storage.Log(),
		Clock: cfg.Clock, ShardCommands: cfg.Test.ShardCommands, Shadows: cfg.Test.Shadows,
	}
	if n.storage.Durable() {
		opts.RecoverShard = n.storage.TakeShard
	}
	if n.Coordinator, err = coordinator.Start(opts); err != nil {
		return err
	}
	env := n.Coordinator.Env
	env.Liveness.Wall = cfg.Clock.Now
	env.Liveness.Fenced = lease.Fenced
	env.Dial = coordinator.Dial(cfg.Network)
	if size := cfg.Test.SliceSize; size != 0 {
		env.Chunks = saga.ChunkLimits{MaxInline: 1, PerStep: size, MaxInlineBytes: 64, BytesPerStep: 64 * size}
		env.Shards.Timer.CountReads()
	}
	n.sagas, err = coordinator.NewCoordinators(n.Coordinator.System, env)
	return err
}

// assembleSessions creates the session server and the components that sessions use.
func (n *Node) assembleSessions(cfg *Config, lease *admission.Lease) {
	env, l := n.Coordinator.Env, n.listeners
	controller := admission.NewController(env.Shards, env.Clock)
	clients, counters := &session.Clients{}, &stats.Counters{}
	n.peers = n.newPeerNetwork(cfg, controller, lease, counters)
	n.hub = pubsub.New(env.Shards, env.Clock, n.peers, controller, &env.Monitored)
	n.live = live.New(&counters.Live, n.peers, env.Topology, controller)
	n.tracker = tracking.New(env.Shards, n.peers, clients)
	env.InvalidateAll = n.tracker.InvalidateAll
	var sagas session.Sagas = n.sagas
	if wrap := cfg.Test.WrapSagas; wrap != nil {
		sagas = wrap(sagas)
	}
	n.Server = session.NewServer(session.Options{
		Env: env, Sagas: sagas, PeerNet: n.peers, Admission: controller, Lease: lease, Loading: &admission.Loading{},
		Membership: &n.membership, Clients: clients, Stats: counters, Hub: n.hub, Tracker: n.tracker,
		DescribeClient: connection.DescribeClient, OnFailedLogin: n.audit.FailedLogin,
		Ports: session.PortOptions{
			MainNumber: l.Addr.Port, ClusterModeNumber: l.ClusterModeAddr.Port, ClusterEnabled: cfg.ClusterEnabled,
			SecureTLS: l.TLSPort != 0, ClusterModeTLS: l.ClusterModeTLS, NonLoopback: l.Remote,
			Target: clientTarget(&l.ListenInfo, cfg),
		},
	})
}

// assembleServices creates the components that commands, the console and the background work use.
func (n *Node) assembleServices(cfg *Config) {
	env, log := n.Coordinator.Env, cmp.Or(n.log, slog.Default())
	n.users = users.Store{
		Table: env.Table, Admission: n.Server.Admission, Membership: &n.membership, Settings: n.Settings,
	}
	n.snapshots = snapshot.New(snapshot.Options{
		Clock: env.Clock, Table: env.Table, Topology: env.Topology, Shards: env.Shards, Scripts: env.Scripts,
		Log: env.Log, Peers: n.peers, Lease: n.Server.Lease, Membership: &n.membership, Settings: n.Settings,
		Disk: cfg.Disk, RunProgram: n.Server.RunProgram, RedisVersion: version.Redis,
	})
	n.saver = snapshot.NewSaver(snapshot.SaverOptions{
		Dir: cfg.Dump.Dir, Name: cfg.Dump.Name, Load: cfg.Dump.Load,
		Snapshots: n.snapshots, Started: n.Server.Started, Storage: n.storage,
		CommandCount: n.CommandCount, Notices: cfg.Notify, Logger: n.log,
	})
	n.UpstreamState = upstreamstate.NewStore(upstreamstate.Options{
		Membership: &n.membership, Peers: n.peers, DownPeersFencedIn: n.Server.DownPeersFencedIn,
		Changed: n.applyUpstream,
	})
	n.Archiver = n.newArchiver(cfg)
	env.OnFlushAll, env.BeginFlush, env.UndoPoints = n.onFlushAll, n.flushRecorder().BeginFlush, n.Archiver
	n.alterations = ft.NewAlterations(env, n.Server.RunProgram)
	env.OnAlter = n.alterations.OnAlter
	n.downstream = downstream.New(n.Server, n.Settings, log, n.snapshots)
	n.upstream = upstream.New(upstream.Options{
		System: n.Coordinator.System, Network: cfg.Network, Backups: n.Archiver, State: n.UpstreamState,
		Server: n.Server, Settings: n.Settings, Snapshots: n.snapshots, Log: log, Connect: n.connect,
	})
	n.Standby = n.newStandby(cfg, log)
	n.Memory = memory.NewMeter(memory.MeterOptions{
		Shards: env.Shards, Scripts: env.Scripts, Clients: n.Server, DownstreamBytes: n.downstream.BufferedBytes,
		ContainerLimit: cfg.ContainerMemory,
	})
	n.memoryReporter = memory.NewReporter(env.Shards, n.peers, n.Server.Admission)
	n.Info = &info.Reporter{
		Server: n.Server, Settings: n.Settings, Saver: n.saver, Importer: n.upstream, Exporter: n.downstream,
		Hub: n.hub, Tracker: n.tracker, Memory: n.Memory, RecentLog: n.logLines, Archiver: n.Archiver,
		Standby: n.Standby, Audit: n.audit,
	}
	n.Info.Listen(n.peers)
	cursors.Listen(n.Server)
	n.diagnostics = diagnostics.New(diagnostics.Sources{
		InfoFields: n.Info.LocalFields, Settings: n.Settings, Log: n.logLines, Loading: n.Server.Loading,
	}, n.peers)
	n.Watchdog = watchdog.New(env.Shards, cfg.Clock, n.Settings, n.log)
	n.shutdown = lifecycle.NewShutdown(lifecycle.ShutdownParts{
		Shards: env.Shards, Storage: n.storage, Saver: n.saver, Backups: n.Archiver, Clients: clientControl{n},
		Member: n.handoffMember, Notices: cfg.Notify,
	})
}

// onFlushAll implements saga.Env.OnFlushAll.
func (n *Node) onFlushAll(call *saga.Call) (beforeReply func(done func())) {
	if s, ok := call.Local.(*session.Session); ok && s.Link.Is(session.RoleUpstream) {
		return nil // An import is about to replace the keys. If it fails, the file is the only copy of the old keys.
	}
	return n.saver.OnFlushAll()
}

// startGateways starts the gateway actors, whose event loops serve clients and peers.
func (n *Node) startGateways(cfg *Config) (err error) {
	n.gateways, err = gateway.Start(gateway.Options{
		System: n.Coordinator.System, Server: n.Server, Escalate: n.shutDownAfterFailure,
		Loops: eventloop.Options{
			Loops: cfg.Loops, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Log: n.storage.Log(),
			SharedLoops: cfg.Test.SharedLoops, BeforeIteration: cfg.Test.BeforeIteration,
		},
	})
	if err != nil {
		return err
	}
	n.driver = n.gateways.Driver()
	n.peers.Start(n.driver, peer.Hooks{
		HasScript: n.Server.HasScriptFor, EncodeScriptCalls: n.Server.EncodeScriptCalls,
		Piggybacker: tracking.Piggybacker{Tracker: n.tracker},
	})
	return nil
}

// connect opens an in-process client connection to the node.
func (n *Node) connect(open eventloop.Opener) (net.Conn, error) {
	return eventloop.Connect(n.driver, open)
}

// MetricSources returns the components from which the node's Prometheus metrics are read.
func (n *Node) MetricSources() metrics.Options {
	srv := n.Server
	return metrics.Options{
		Info: n.Info, Watchdog: n.Watchdog, Topology: srv.Topology, Shards: srv.Shards, Lease: srv.Lease,
		Loading: srv.Loading, Commands: srv.Metrics, Started: srv.Started, Port: srv.Ports.Main.Number,
		Samples: srv.Samples, Disk: n.disk, Dir: n.storage.Dir(),
	}
}

// startConsole starts the web console, unless it is disabled.
func (n *Node) startConsole(cfg *Config) (err error) {
	if cfg.Console == (ConsoleConfig{}) {
		return nil
	}
	srv := n.Server
	c := console.Config{
		Network: cfg.Network,
		Bind:    cfg.internalHost(n.listeners.Hosts), Port: cfg.Console.Port, PortGiven: cfg.Console.Explicit,
		MaxConns: n.files.Console, Secret: cfg.Cluster.Secret,
		Clock: srv.Clock, Table: srv.Table, Topology: srv.Topology, Peers: n.peers, Admission: srv.Admission,
		Lease: srv.Lease, Loading: srv.Loading, Membership: &n.membership, Samples: srv.Samples, Denials: srv.Denials,
		Settings: n.Settings, Info: n.Info, Importer: n.upstream, Watchdog: n.Watchdog,
		Log: n.log, Disk: cfg.Disk, Dir: n.storage.Dir(), StateDir: cfg.Cluster.Dir, Metrics: n.MetricSources(),
		Authenticate: srv.Authenticate, Target: srv.Target, OpenStore: cfg.OpenStore, Live: n.live,
		Connect: func(user *acl.User, remote string, metered bool) (net.Conn, error) {
			return n.connect(srv.Ports.Main.OpenerAs(user, remote, metered))
		},
		UsersDifference: func() string { return cfg.Users.Difference(n.users, cfg.RequirePass) },
	}
	if n.listeners.Addr.Port == 0 && !c.PortGiven { // A TCP console would bypass the Unix socket's permissions.
		c.Port = 0
	}
	if n.listeners.UsesTLS() {
		c.Certs = n.Settings.TLS()
	}
	if n.console, err = console.Start(c); err != nil {
		return err
	}
	n.diagnostics.SetMetrics(n.console.Metrics().WriteRedacted)
	if addr := n.console.Addr(); addr != nil {
		srv.Ports.Console.Store(int32(addr.Port))
	}
	return nil
}
