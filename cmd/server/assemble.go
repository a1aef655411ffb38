package server

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/lifecycle"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/commands/connection"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/memory"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/gateway/version"
	"github.com/troupedb/troupe/shard/engine"
)

// assemble creates the components that do not depend on the cluster, each after its dependencies.
func (n *Node) assemble(cfg *Config) (err error) {
	if n.storage, err = lifecycle.NewStorage(storageOptions(cfg, n.log)); err != nil {
		return err
	}
	locals := slices.Concat(
		session.Commands, commands.Commands, pubsub.Commands, tracking.Commands, downstream.Commands, upstream.Commands)
	tracker := tracking.New()
	n.hub = pubsub.New()
	if err := n.startCoordinators(cfg, locals, tracker); err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	n.Server = n.newSessionServer(cfg, locals)
	n.peers = n.newPeerNetwork(cfg, tracking.Piggybacker{Tracker: tracker})
	n.memory = memory.NewReporter(n.Server, n.peers)
	n.snapshots = snapshot.New(n.Server, version.Redis)
	n.saver = snapshot.NewSaver(n.Server, snapshot.SaverOptions{
		Dir: cfg.Dump.Dir, Name: cfg.Dump.Name, Load: cfg.Dump.Load, Clustered: cfg.Cluster != nil,
		Snapshots: n.snapshots, Peers: n.peers, Storage: n.storage,
		CommandCount: n.CommandCount, Notices: cfg.Notify, Logger: n.log,
	})
	log := cmp.Or(n.log, slog.Default())
	n.downstream = downstream.New(n.Server, log, n.snapshots)
	n.upstream = upstream.New(upstream.Node{Server: n.Server, Snapshots: n.snapshots, Log: log, Connect: n.connect})
	n.shutdown = lifecycle.NewShutdown(n.Server.Env, n.storage, n.saver, clientControl{n}, cfg.Notify)

	// Commands reach these components through the session server.
	n.hub.Attach(n.Server)
	tracker.Attach(n.Server)
	n.Server.Shutdown, n.Server.Saver, n.Server.Env.OnFlushAll = n.shutdown, n.saver, n.saver.OnFlushAll

	if err := n.applySettings(cfg); err != nil {
		return err
	}
	return n.startGateways(cfg)
}

func storageOptions(cfg *Config, log *slog.Logger) lifecycle.StorageOptions {
	opts := lifecycle.StorageOptions{NoLog: cfg.Dump.NoLog, CommitDelay: cfg.Test.CommitDelay, Logger: log}
	if c := cfg.Cluster; c != nil {
		opts.Clustered, opts.Dir, opts.Witness = true, c.Dir, c.Witness
		opts.RepairCommand = "troupe repair --dir " + suggest.Quote(c.Dir)
	}
	return opts
}

// startCoordinators starts the actor system and the transaction coordinators. locals are the commands that sessions
// execute themselves.
func (n *Node) startCoordinators(cfg *Config, locals []session.Command, tracker *tracking.Tracker) (err error) {
	opts := coordinator.Options{
		Seed: rand.Uint64(), Programs: slices.Concat(commands.Programs, snapshot.Programs, upstream.Programs),
		Effects: n.hub, Config: engine.DefaultConfig(), Logger: n.log,
		ColdKeys: cfg.ColdKeys, Log: n.storage.Log(), Tracking: &tracker.Tracking,
	}
	for i := range locals {
		opts.Locals = append(opts.Locals, locals[i].Spec)
	}
	if n.storage.Durable() {
		opts.RecoverShard = n.storage.TakeShard
	}
	if n.Coordinator, err = coordinator.Start(opts); err != nil {
		return err
	}
	env := n.Coordinator.Env
	env.Liveness.Wall = func() int64 { return time.Now().UnixMilli() }
	if size := cfg.Test.SliceSize; size != 0 {
		env.Chunks = saga.ChunkLimits{MaxInline: 1, PerStep: size}
	}
	n.sagas, err = coordinator.NewCoordinators(n.Coordinator.System, env)
	return err
}

func (n *Node) newSessionServer(cfg *Config, locals []session.Command) *session.Server {
	l, srv := n.listeners, session.NewServer(n.Coordinator.Env, n.sagas, locals)
	srv.SetPorts(l.Addr.Port, l.ClusterModeAddr.Port, cfg.ClusterEnabled)
	srv.Ports.Secure.TLS, srv.Ports.ClusterMode.TLS = l.TLSPort != 0, l.ClusterModeTLS
	srv.Ports.Target = clientTarget(&l.ListenInfo, cfg)
	srv.NonLoopback = l.Remote
	srv.ACL.Describe = connection.DescribeClient
	srv.Memory.ContainerLimit = cfg.ContainerMemory
	srv.Samples.RecentLog = n.logLines
	srv.Env.Liveness.Fenced = srv.Fenced
	return srv
}

// startGateways starts the gateway actors, whose event loops serve clients and peers.
func (n *Node) startGateways(cfg *Config) (err error) {
	n.gateways, err = gateway.Start(gateway.Options{
		System: n.Coordinator.System, Server: n.Server, Escalate: n.shutDownAfterFailure,
		Loops: eventloop.Options{
			Loops: cfg.Loops, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Log: n.storage.Log(),
		},
	})
	if err != nil {
		return err
	}
	n.driver = n.gateways.Driver()
	n.peers.Attach(n.driver)
	return nil
}

// connect opens an in-process client connection to the node.
func (n *Node) connect(open eventloop.Opener) (net.Conn, error) {
	return eventloop.Connect(n.driver, open)
}

// startConsole starts the web console, unless it is disabled.
func (n *Node) startConsole(cfg *Config) (err error) {
	if cfg.Console == (ConsoleConfig{}) {
		return nil
	}
	c := console.Config{
		Bind: cfg.internalHost(n.listeners.Hosts), Port: cfg.Console.Port, PortGiven: cfg.Console.Explicit,
		Certs: n.certs, CertExpiry: n.certExpiry(cfg.Cluster), MaxConns: n.files.Console,
		Server: n.Server, Log: n.log, Connect: n.connect, Dir: n.storage.Dir(),
		Publish: func(channel, message string) { n.hub.Announce(channel, message) },
	}
	if n.listeners.Addr.Port == 0 && !c.PortGiven { // A TCP console would bypass the Unix socket's permissions.
		c.Port = 0
	}
	if cfg.Cluster != nil {
		c.Secret = cfg.Cluster.Secret
	}
	n.console, err = console.Start(c)
	return err
}
