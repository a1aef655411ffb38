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
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// takeOver is coordinator.Options.TakeOver.
func (g *Gateway) promoteOnFailover(primary topology.IncarnationID) *coordinator.RecoveredState {
	found, err := g.storage.replication.Promote(primary)
	if err != nil {
		g.log.Error("this node is to take over shards, and its copy of them is of no use: they stay closed", "error", err)
	}
	if found == nil {
		if err == nil { // an earlier process of this node has taken it over, and its own log has the promises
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
		g.log.Error("this node is to take over shards, and does not know what was promised for them: they stay closed", "error", err)
		found.Close()
		return nil
	}
	if !stale {
		recovered.RestoreParticipants(g.sagas)
	}
	return recovered
}

// handedOver is coordinator.Options.HandedOver.
func (g *Gateway) promoteOnSwitchover(primary topology.IncarnationID, shards []int) map[int]replay.Shard {
	found, err := g.storage.replication.AcceptSwitchover(primary, shards)
	if err != nil {
		g.log.Error("another node has handed shards over, and this one's copy of them is of no use: they stay closed", "error", err)
	}
	return found
}

// HandOver implements partner.Catalog.
func (m *member) Switchover(ctx context.Context, to topology.Replica, shards []topology.StoredShard, temporary bool) error {
	return m.Cluster.Switchover(ctx, to, shards, temporary, func(epoch uint64) {
		for ctx.Err() == nil && m.g.Node.Env.Topology.Load().Epoch < epoch {
			time.Sleep(time.Millisecond)
		}
	})
}

// Copying implements session.Copying.
func (m *member) ReplicationStats() session.ReplicationStats {
	st := m.g.storage.replication.Stats()
	for _, f := range m.g.storage.replication.SyncProgress() {
		st.Sent, st.Unsent = st.Sent+f.Keys, st.Unsent+f.KeysLeft
	}
	st.HasRecoveryPoint = len(cluster.RecoveryPoints{Cluster: m.Cluster}.LastPoint().Positions) > 0
	return st
}

// Peek implements session.Copying.
func (m *member) ViewReplica(shard int, f func(*keyspace.Keyspace) bool) bool {
	return m.g.storage.replication.Peek(shard, f)
}

// startPartners lets other nodes have copies of this node's shards, once its cluster wants that.
func (g *Gateway) startReplication(cfg *Config) {
	disk := g.storage.durability.join(g)
	g.storage.replication = replication.New(replication.Options{
		Disk:    disk,
		Catalog: g.member, Log: g.storage.log, Topology: g.Node.Env.Topology, Shards: g.Node.Env.Shards, Logger: g.log,
		Dial: func(ctx context.Context, m *topology.Member) (net.Conn, error) {
			return peer.DialReplica(ctx, g.peers, m)
		},
		NewDriver: func() eventloop.Driver {
			if cfg.DedicatedProcs {
				runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
			}
			nonBlocking := func() bool { return disk.Dir == "" || disk.Policy() != persist.Always } // else they wait for the disk
			o := eventloop.Options{Loops: 1, Portable: cfg.Portable, DedicatedProcs: cfg.DedicatedProcs, Outer: g.driver, NonBlocking: nonBlocking}
			d, err := eventloop.New(o, replication.Handler{}, func() int { return 0 })
			if err != nil { // the system has no more files, say
				g.log.Warn("the links to partners have no event loop, and take more time", "error", err)
				d = eventloop.NewPortable(eventloop.Options{}, replication.Handler{}, func() int { return 0 })
			}
			return d
		},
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
