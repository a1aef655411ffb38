package server

import (
	"context"
	"net"
	"runtime"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/replication"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// promoteOnFailover returns the shards and transactions recovered from this node's replica of a failed primary, or nil
// if there is no usable replica. It implements coordinator.Options.Promote.
func (g *Gateway) promoteOnFailover(primary topology.IncarnationID) *coordinator.RecoveredState {
	found, err := g.storage.replication.Promote(primary)
	if err != nil {
		g.log.Error("failover failed: local replica is unusable; shards remain closed", "error", err)
	}
	if found == nil {
		if err == nil { // a previous incarnation of this node was promoted, and its log holds the prepare records
			g.sagas.AdoptWithoutVotes(primary)
		}
		return nil
	}
	stale := slices.ContainsFunc(g.Node.Env.Topology.Load().Assignments, func(a topology.Assignment) bool {
		return a.PromotedFrom == primary && a.FromStaleReplica()
	})
	if stale {
		// The other participants have decided these transactions without this replica, and may have forgotten them.
		found.Prepared, found.Outcomes = nil, nil
	}
	recovered, err := coordinator.NewRecoveredState(primary, found)
	if err != nil {
		g.log.Error("failover failed: cannot recover prepared transactions; shards remain closed", "error", err)
		found.Close()
		return nil
	}
	if !stale {
		recovered.RestoreParticipants(g.sagas)
	}
	return recovered
}

// promoteOnSwitchover returns the given shards from this node's replica of the primary that handed them over. It
// implements coordinator.Options.AcceptSwitchover.
func (g *Gateway) promoteOnSwitchover(primary topology.IncarnationID, shards []int) map[int]replay.Shard {
	found, err := g.storage.replication.AcceptSwitchover(primary, shards)
	if err != nil {
		g.log.Error("switchover failed: local replica is unusable; shards remain closed", "error", err)
	}
	return found
}

// Switchover implements replication.Catalog. On success it waits until this node has applied the resulting topology.
func (m *member) Switchover(ctx context.Context, to topology.Replica, shards []topology.StoredShard, temporary bool) error {
	return m.Cluster.Switchover(ctx, to, shards, temporary, func(epoch uint64) {
		for ctx.Err() == nil && m.g.Node.Env.Topology.Load().Epoch < epoch {
			time.Sleep(time.Millisecond)
		}
	})
}

// ReplicationStats implements session.ReplicaSource.
func (m *member) ReplicationStats() replication.Stats { return m.g.storage.replication.Stats() }

// HasRecoveryPoint implements session.ReplicaSource.
func (m *member) HasRecoveryPoint() bool {
	return len(cluster.RecoveryPoints{Cluster: m.Cluster}.LastPoint().Positions) > 0
}

// ViewReplica implements session.ReplicaSource.
func (m *member) ViewReplica(shard int, f func(*keyspace.Keyspace) bool) bool {
	return m.g.storage.replication.Peek(shard, f)
}

// startReplication creates the replication manager, which starts replicating once the topology assigns replicas.
func (g *Gateway) startReplication(cfg *Config) {
	disk := g.storage.durability.join(g)
	g.storage.replicationLoop = peer.NewReplicationLoop(func(h eventloop.Handler) eventloop.Driver {
		if cfg.DedicatedProcs {
			runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
		}
		// With appendfsync always, sessions block on fsync.
		nonBlocking := func() bool { return disk.Dir == "" || disk.Policy() != persist.Always }
		o := eventloop.Options{Loops: 1, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Outer: g.driver, NonBlocking: nonBlocking}
		d, err := eventloop.New(o, h, func() int { return 0 })
		if err != nil { // for example, the process is out of file descriptors
			g.log.Warn("cannot start the replication event loop; using the slower portable driver", "error", err)
			d = eventloop.NewPortable(eventloop.Options{}, h, func() int { return 0 })
		}
		return d
	})
	g.storage.replication = replication.New(replication.Options{
		Disk:    disk,
		Catalog: g.member, Log: g.storage.log, Topology: g.Node.Env.Topology, Shards: g.Node.Env.Shards, Logger: g.log,
		Dial: func(ctx context.Context, m *topology.Member) (net.Conn, error) {
			return peer.DialReplica(ctx, g.peers, m)
		},
		Network:      g.storage.replicationLoop,
		CommandCount: g.CommandCounter(),
		EnableLog:    func(ctx context.Context) error { return g.Node.EnableLog(ctx, g.sagas) },
		Outcomes:     func() []changelog.Saga { return g.sagas.Outcomes() },
		Suspected:    g.peers.Suspected,
		Memory: replication.Memory{
			HasHeadroom: func(n topology.MemberNumber) bool { return g.Server.HasMemory(n) },
			Headroom:    func() int64 { return g.replicaHeadroom() },
			Node:        &g.Node.Env.Memory.Memory,
		},
		Isolated: func() bool {
			d := g.Node.Env.Topology.Load()
			for i := range d.Members {
				if n := d.Members[i].Number; n != d.Self && g.peers.Reachable(n) {
					return false
				}
			}
			return true
		},
	})
	g.Node.Env.Memory.SetReplicaCollector(g.storage.replication.FreeDeleted)
}
