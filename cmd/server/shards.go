package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/functions"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/cluster/recovery"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/member"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// memberParts holds the components that only a cluster member has. It is the control.Cluster in Node.membership.
type memberParts struct {
	*member.Member
	recovery    *recovery.Driver
	loop        *peer.ReplicationLoop // reads the replication links
	replication *replication.Manager
	handoff     *lifecycle.Member
	incarnation uint64
}

// member returns the components of a cluster member, or nil if the node has not joined a cluster. It may be called from
// any goroutine.
func (n *Node) member() *memberParts {
	m, _ := n.membership.Cluster().(*memberParts)
	return m
}

// handoffMember implements lifecycle.ShutdownParts.Member.
func (n *Node) handoffMember() *lifecycle.Member {
	if m := n.member(); m != nil {
		return m.handoff
	}
	return nil
}

// awaitRecoveryPoint implements lifecycle.StorageOptions.AwaitRecoveryPoint. A node that has not joined yet has taken
// part in no recovery point since it started, so it has nothing to wait for.
func (n *Node) awaitRecoveryPoint(ctx context.Context) error {
	if m := n.member(); m != nil {
		return m.recovery.Responder().AwaitNewPoint(ctx)
	}
	return nil
}

// openShards opens the node's shards, resumes recovered transactions, and starts following the catalog.
func (n *Node) openShards(cfg *Config, libraries *functions.Store) error {
	observers := shardtable.Observers{Effects: n.hub, Tracking: &n.tracker.Tracking}
	slots := cfg.initialSlots()
	if n.cluster != nil {
		slots = n.cluster.Topology().Slots
	}
	if err := n.Coordinator.Open(slots, n.saver.TakeKeyspaces(), observers); err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	if c, ok := n.catalog.(TestCatalog); ok {
		n.movers = n.newMovers(cfg, cfg.Test.MoveCommitter, nil)
		n.membership.SetJoined(c)
		c.Run(subscriber{n, libraries})
		return nil
	}
	m := n.assembleMember(cfg, libraries)
	n.membership.SetJoined(m)
	n.cluster.Run(subscriber{n, libraries}, m.Member)
	n.warnIgnoredReplicationFactor(cfg.Cluster.ReplicationFactor)
	if err := cfg.Users.Reconcile(n.users, len(n.cluster.Topology().Members), n.log); err != nil {
		return err
	}
	if n.accessReset.Pending([]string{config.AccessResets, n.Settings.Value(config.AccessResets)}) {
		n.audit.Record(audit.Entry{Action: "reset-access", Args: []string{cfg.Users.ResetLabel}})
	}
	return n.accessReset.Apply(n.users, n.log)
}

// assembleMember creates the components that need both the cluster and the shards.
func (n *Node) assembleMember(cfg *Config, libraries *functions.Store) *memberParts {
	c, env, topo := cfg.Cluster, n.Coordinator.Env, n.cluster.Topology()
	m := &memberParts{}
	if me := topo.LocalMember(); me != nil {
		m.incarnation = me.Incarnation
	}
	m.loop = peer.NewReplicationLoop(func(h eventloop.Handler) eventloop.Driver { return n.replicationDriver(cfg, h) })
	m.replication = replication.New(replication.Options{
		Catalog: n.cluster, PreviousLog: n.cluster.PreviousLog(),
		Journal: n.storage.Journal(), Log: n.storage.Log(), Topology: env.Topology,
		Shards: env.Shards.List(), Network: m.loop, Suspected: n.peers.Suspected, Partitioned: n.partitioned,
		CommandCount: n.CommandCount, Clock: cfg.Clock, Logger: n.log, System: n.Coordinator.System,
		Dial: func(ctx context.Context, to *topology.Member) (net.Conn, error) {
			return peer.DialReplica(ctx, n.peers, to)
		},
		EnableLog: n.Coordinator.Shards.EnableLog,
		Memory: replication.Memory{
			HasHeadroom: func(member topology.MemberNumber) bool { return !n.Server.Admission.PeerFull(member) },
			Headroom:    n.memoryReporter.ReplicaHeadroom,
			Node:        &env.Shards.Memory.Memory,
			Indexer:     env.Shards.Search,
		},
	})
	machineMemory := cmp.Or(n.Memory.ContainerLimit(), info.MachineBytes())
	env.Shards.Memory.SetMachineMemory(machineMemory)
	n.storage.AttachReplicas(m.replication, topo, n.cluster.Rejoined())
	m.recovery = recovery.NewDriver(recovery.DriverOptions{
		Storage: n.storage, Cluster: cluster.RecoveryPoints{Cluster: n.cluster}, Shards: env.Shards,
		AwaitReplicas: m.replication.AwaitPoint, Logger: n.log,
	})
	cluster.Backups{Cluster: n.cluster}.Register(n.Archiver.Handle)
	env.Shards.Memory.SetReplicaCollector(m.replication.FreeDeleted)
	n.movers = n.newMovers(cfg, n.cluster, m.replication)
	m.Member = member.New(n.cluster, member.Options{
		Clock: env.Clock, Topology: env.Topology, Shards: env.Shards, Lease: n.Server.Lease, Samples: n.Server.Samples,
		Target: n.Server.Target, Memory: machineMemory, Linked: &env.Linked,
		Peers: n.peers, Replication: m.replication, Recovery: m.recovery, Moves: n.movers, Functions: libraries,
		Journal: n.storage.Journal(), Watchdog: n.Watchdog, JoinCommand: func() string { return n.joinCommand(c) },
		CPUTime: n.cpuTime, Millicores: n.millicores, TakesSnapshot: n.snapshots.IsTaking,
		MinReplicas: func() int { return n.Server.Admission.Limits().MinReplicas },
	})
	m.handoff = &lifecycle.Member{Cluster: n.cluster, Replication: m.replication, Persistent: c.Dir != ""}
	return m
}

// replicationDriver starts the event loop that reads the replication links.
func (n *Node) replicationDriver(cfg *Config, h eventloop.Handler) eventloop.Driver {
	if cfg.DedicatedProcs {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	}
	noKeepAlive := func() int { return 0 }
	driver, err := eventloop.New(eventloop.Options{
		Loops: 1, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Outer: n.driver,
		BeforeIteration: cfg.Test.BeforeReplicationIteration,
		// With appendfsync always, the replication links block on fsync.
		NonBlocking: func() bool { return !n.storage.Durable() || n.storage.Policy() != persist.Always },
	}, h, noKeepAlive)
	if err != nil { // For example, the process is out of file descriptors.
		n.log.Warn("cannot start the replication event loop; using the slower portable driver", "error", err)
		return eventloop.NewPortable(eventloop.Options{}, h, noKeepAlive)
	}
	return driver
}

// partitioned reports whether this node has no open connection to any other member.
func (n *Node) partitioned() bool {
	topo := n.Coordinator.Shards.Topology.Load()
	return !slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		return m.Number != topo.Self && n.peers.Reachable(m.Number)
	})
}

// subscriber implements cluster.Subscriber.
type subscriber struct {
	n         *Node
	libraries *functions.Store
}

func (s subscriber) Apply(prev, next cluster.Snapshot) {
	first := prev.Topology == nil
	if first || next.SettingsEpoch != prev.SettingsEpoch {
		s.n.adoptClusterSettings(&next)
	}
	s.n.UpstreamState.Apply(next.Upstream)
	// This precedes the topology, because SCRIPT FLUSH replies once the topology has reached the epoch of the flush.
	if !first && next.FlushEpoch != prev.FlushEpoch {
		s.n.Coordinator.Env.Scripts.Flush()
	}
	if next.Functions != prev.Functions {
		s.libraries.Install(next.Functions)
	}
	if next.Topology != prev.Topology {
		s.n.ApplyTopology(next.Topology)
		if !first {
			s.n.audit.MembersChanged(prev.Topology, next.Topology)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(next.Suspected)) {
		if was, known := prev.Suspected[number]; !known || was != next.Suspected[number] {
			s.n.peers.Suspect(number, next.Suspected[number])
		}
	}
}

func (s subscriber) RenewLease(until time.Duration) { s.n.Server.RenewLease(until) }

func (s subscriber) Stop(cause error) {
	if errors.Is(cause, cluster.ErrSuperseded) {
		s.n.shutdown.StopSuperseded()
	} else {
		s.n.stopAfterFailure(cause)
	}
}

// warnIgnoredReplicationFactor logs a warning if the node was started with a replication factor that the cluster does
// not have.
func (n *Node) warnIgnoredReplicationFactor(requested int) {
	if actual := n.Settings.Value("replication-factor"); requested != 0 && strconv.Itoa(requested) != actual {
		n.log.Warn("--replication-factor only applies when bootstrapping a cluster; "+
			"use CONFIG SET replication-factor to change it", "replication_factor", actual)
	}
}

// ApplyTopology applies a newer topology to all components of the node. Calls must not overlap.
func (n *Node) ApplyTopology(topo *topology.Topology) {
	if n.test.BeforeTopology != nil {
		n.test.BeforeTopology()
	}
	if n.test.OnTopology != nil {
		n.test.OnTopology(topo)
	}
	m, before := n.member(), n.Coordinator.Shards.Topology.Load()
	var replicas shardtable.Replicas
	if m != nil {
		replicas = m.replication
		prev, cur := before.LocalMember(), topo.LocalMember()
		// If this incarnation is no longer a member, close its replication links before its shards close. Otherwise a
		// replica that is about to be promoted would receive the log records that drop them.
		if topo.Epoch > before.Epoch && prev != nil && (cur == nil || cur.IncarnationID != prev.IncarnationID) {
			m.replication.CloseLinks()
		}
	}
	if !n.Coordinator.Shards.Apply(topo, replicas) {
		return
	}
	if m != nil {
		m.recovery.ApplyTopology(before, topo)
		m.RecordSplits(before, topo)
	}
	n.hub.ApplyTopology(topo)
	n.tracker.ApplyTopology(topo)
	n.peers.Update(topo)
	n.movers.ApplyTopology(topo)
	n.Server.Admission.ApplyTopology(topo)
	n.Server.TopologyChanged(before, topo)
	n.sagas.TickSagas()
	n.Standby.Changed()
	for _, event := range health.SentinelEvents(before, topo) {
		n.hub.Announce(event.Channel, event.Text)
	}
	if m != nil {
		m.replication.ApplyTopology(topo)
		if me := topo.LocalMember(); me != nil && me.Incarnation == m.incarnation && me.Stop != topology.NotStopping {
			n.shutdown.StopWithCluster()
		}
	}
}

// DescribeCluster returns a one-line description of the node's cluster, or "" if the node is isolated.
func (n *Node) DescribeCluster() string {
	m := n.member()
	if m == nil || m.Isolated() {
		return ""
	}
	return m.Describe()
}

// QuorumWarning returns a warning if the loss of one node can cost the cluster its quorum, and "" otherwise.
func (n *Node) QuorumWarning() string {
	m := n.member()
	if m == nil {
		return ""
	}
	return m.QuorumWarning()
}

// PersistenceWarning returns a warning if only some data nodes keep their data on disk, and "" otherwise.
func (n *Node) PersistenceWarning() string {
	m := n.member()
	if m == nil {
		return ""
	}
	return m.PersistenceWarning()
}
