package server

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/functions"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/cluster/migrate/mover"
	"github.com/troupedb/troupe/coordinator/programs/ft"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/admin/live"
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/credentials"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
	"github.com/troupedb/troupe/gateway/node/filebudget"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/gateway/node/watchdog"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Node is a running node. It owns the components and connects them to each other.
type Node struct {
	Coordinator   *coordinator.Service // the shards, and the environment of the transactions that span them
	Server        *session.Server      // what client sessions share
	Settings      *config.Store
	Watchdog      *watchdog.Watchdog
	Standby       *standby.Service
	UpstreamState *upstreamstate.Store
	Memory        *memory.Meter
	Info          *info.Reporter
	Archiver      *archiver.Service

	log       *slog.Logger
	logLines  *stats.LogBuffer // recent log lines, for the console and for diagnostics
	listeners *gateway.Listeners
	disk      vfs.Disk
	failure   atomic.Pointer[error] // see Err
	// Components that are created before the node joins reach the cluster only through membership; see Node.member.
	membership control.Membership

	// These components are created by assemble, before the node knows its cluster.
	storage        *lifecycle.Storage
	files          filebudget.Budget
	audit          *audit.Log
	users          users.Store
	accessReset    *users.Reset
	sagas          *coordinator.Coordinators
	alterations    *ft.Alterations
	peers          *peer.Network
	hub            *pubsub.Hub
	live           *live.Service
	tracker        *tracking.Tracker
	snapshots      *snapshot.Service
	saver          *snapshot.Saver
	downstream     *downstream.Exporter
	upstream       *upstream.Importer
	diagnostics    *diagnostics.Collector
	memoryReporter *memory.Reporter
	shutdown       *lifecycle.Shutdown
	gateways       *gateway.Supervisor
	driver         eventloop.Driver // the event loops of the gateways

	// These components are created by the later steps of start.
	console     *console.Console // nil if the console is disabled
	catalog     nodeCatalog
	cluster     *cluster.Cluster // nil if catalog is a TestCatalog
	movers      *mover.Manager
	maintenance *gateway.Maintenance
	credentials *credentials.Monitor
	test        TestHooks
}

// nodeCatalog is the part of the cluster that a node can use before it has opened its shards.
type nodeCatalog interface {
	functions.Catalog
	archiver.Cluster
	SetSettings(ctx context.Context, pairs ...string) error
	Stop()
}

// Start starts a node. The node is serving clients when Start returns.
func Start(cfg Config) (*Node, error) { return Join(context.Background(), cfg) }

// Join is like Start, but ctx can cancel the wait for other nodes.
func Join(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.readTestEnvironment(); err != nil {
		return nil, err
	}
	if cfg.Network == nil {
		cfg.Network = network.OS{}
	}
	if cfg.Disk == nil {
		cfg.Disk = vfs.OS{}
	}
	if cfg.OpenStore == nil {
		cfg.OpenStore = OpenStore
	}
	if cfg.Clock == nil {
		cfg.Clock = clock.System()
	}
	cfg.Loops = cmp.Or(cfg.Loops, DefaultLoops())
	cfg.Cluster = new(*cfg.Cluster) // Do not modify the caller's ClusterConfig.
	if cfg.Cluster.Witness {
		cfg.Dump = DumpConfig{NoLog: true}
	}
	listeners, err := listen(&cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{listeners: listeners, disk: cfg.Disk, test: cfg.Test}
	if cfg.Logger != nil {
		n.logLines = stats.NewLogBuffer(cfg.Logger.Handler(), cfg.Clock)
		n.log = slog.New(suggest.LogHandler(n.logLines, n.Target))
	}
	cfg.Notify, cfg.Progress = n.withTarget(cfg.Notify), n.withTarget(cfg.Progress)
	if err := n.start(ctx, &cfg); err != nil {
		n.Stop()
		return nil, n.Target().CompleteError(err)
	}
	return n, nil
}

// start runs the startup steps. The node's listening sockets must already be open.
func (n *Node) start(ctx context.Context, cfg *Config) error {
	// 1. Build everything that does not depend on the cluster. There are no shards yet, because the cluster determines
	// their number.
	if err := n.assemble(ctx, cfg); err != nil {
		return err
	}

	// 2. Start the console and watch the credentials, because both are needed while the node waits for its peers.
	n.watchCredentials(cfg)
	n.Server.Loading.SetReason("looking for the cluster")
	if err := n.startConsole(cfg); err != nil {
		return err
	}

	// 3. Restore the data directory, join the cluster, and load the RDB file if this node bootstraps the cluster. If
	// that is slow, clients are accepted in the meantime and answered with LOADING.
	accepting, err := n.joinAndLoad(ctx, cfg)
	if err != nil {
		return err
	}

	// 4. Tell the cluster what the RDB file contained.
	libraries := functions.NewStore(n.catalog, n.Server.Scripts, n.log)
	if err := n.saver.PublishFunctions(ctx, libraries); err != nil {
		return err
	}
	n.saver.BeginRun(ctx, n.catalog, n.catalog.Topology())

	// 5. Open the shards, resume recovered transactions, and start replicating and following the catalog.
	if err := n.Server.FinishLoading(func() error { return n.openShards(cfg, libraries) }); err != nil {
		return err
	}
	n.saver.CheckFiles()
	if err := n.Archiver.Start(n.catalog); err != nil {
		return err
	}

	// 6. Serve peers and clients.
	if cfg.PeerListener != nil {
		n.peers.Serve(cfg.PeerListener)
	}
	if !accepting {
		if err := n.acceptClients(); err != nil {
			return err
		}
	}

	// 7. Start the background work.
	if n.maintenance, err = gateway.StartMaintenance(n.Coordinator.System, cfg.Clock, n.tick); err != nil {
		return err
	}
	n.startWatchdog()
	n.Standby.Start()
	return n.upstream.Start()
}

// Stop stops the node. It flushes pending replies before it closes client connections. Components are nil only if the
// startup failed before it reached them.
func (n *Node) Stop() {
	// 1. Stop the background work, because it uses the components that are stopped below.
	if n.Watchdog != nil {
		n.Watchdog.Stop()
		n.releaseClientsIfBlocked()
	}
	if n.credentials != nil {
		n.credentials.Stop()
	}
	if n.maintenance != nil {
		if err := n.maintenance.Stop(); err != nil {
			n.log.Warn("background work did not stop in time", "error", err)
		}
	}

	// 2. Accept no more connections.
	n.listeners.Close()
	if n.console != nil {
		n.console.Stop()
	}

	// 3. Stop everything that produces output.
	if n.Server != nil {
		n.interruptWork()
		n.closeConnections()
		n.saver.Stop()
	}

	// 4. Stop replicating and leave the catalog. This is safe only now that no more output can leave the node.
	if m := n.member(); m != nil {
		m.replication.Stop()
	}
	if n.catalog != nil {
		n.catalog.Stop()
	}

	// 5. Shut down the actor system, and close the journal. Shards may still handle queued messages.
	if n.Coordinator != nil {
		n.Coordinator.Stop()
	}
	if n.audit != nil {
		n.audit.Close()
	}
	if n.storage != nil {
		n.storage.Close()
	}
}

// interruptWork ends the long-running work on the node's shards.
func (n *Node) interruptWork() {
	n.Archiver.Stop()
	n.alterations.Stop()
	n.upstream.Stop()
	n.Standby.Stop()
	n.downstream.Stop()
	n.storage.Stop()
	if m := n.member(); m != nil {
		m.recovery.Stop()
	}
	n.saver.Cancel()
	n.snapshots.Stop()
	n.Server.ScriptTracker.KillAll()
	if n.movers != nil {
		n.movers.Stop()
	}
}

// closeConnections closes the connections to peers and clients, and stops the event loops.
func (n *Node) closeConnections() {
	n.peers.Stop()
	if n.gateways != nil {
		n.gateways.Stop()
	}
	n.peers.Wait()
}

// Addr returns the address that clients connect to.
func (n *Node) Addr() *net.TCPAddr { return n.listeners.Addr }

// ClusterModeAddr returns the address that cluster-mode clients connect to.
func (n *Node) ClusterModeAddr() *net.TCPAddr { return n.listeners.ClusterModeAddr }

// ConsoleAddr returns the address of the web console, or nil if it is disabled.
func (n *Node) ConsoleAddr() *net.TCPAddr {
	if n.console == nil {
		return nil
	}
	return n.console.Addr()
}
