// Package member presents a node's cluster membership to client sessions. It combines the catalog with node-local
// state, such as peer connections, replicas and shard moves.
package member

import (
	"context"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/functions"
	"github.com/troupedb/troupe/coordinator/cluster/migrate/mover"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/recovery"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/node/watchdog"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Options holds the dependencies of a Member.
type Options struct {
	Clock       *clock.Clock
	Topology    *topology.Store
	Shards      *shardtable.Table
	Lease       *admission.Lease
	Samples     *stats.Sampler
	Linked      *saga.LinkedCalls
	Peers       *peer.Network
	Replication *replication.Manager
	Recovery    *recovery.Driver
	Moves       *mover.Manager
	Functions   *functions.Store
	Watchdog    *watchdog.Watchdog
	Journal     *persist.Store // nil if the node has none
	// Memory is the memory limit of the container, or else the memory of the machine, in bytes.
	Memory int64
	// CPUTime returns the processor time that the process has used, and Millicores how much it may use at present.
	CPUTime    func() time.Duration
	Millicores func() int64
	// MinReplicas returns min-replicas-to-write, or 0 if it is turned off.
	MinReplicas func() int
	// TakesSnapshot returns catalog.Resources.TakesSnapshot.
	TakesSnapshot func() bool
	// Target returns the connection options for the commands that warnings suggest.
	Target func() suggest.Target
	// JoinCommand returns the command that adds a node to the cluster, or "" if the node is isolated.
	JoinCommand func() string
}

// Member implements cluster.Reporter and control.Cluster.
type Member struct {
	*cluster.Cluster
	opts    Options
	splits  control.SplitHistory
	traffic trafficMeter
}

var _ control.Cluster = (*Member)(nil)

// New returns the Member of a node that has joined c.
func New(c *cluster.Cluster, o Options) *Member {
	return &Member{Cluster: c, opts: o}
}

// Resources implements cluster.Reporter.
func (m *Member) Resources() catalog.Resources {
	config := m.opts.Shards.Config()
	return catalog.Resources{
		MaxMemory: config.MaxMemory, Memory: m.opts.Memory, Evicts: config.Policy != keyspace.NoEviction,
		DiskFull: m.opts.Journal != nil && m.opts.Journal.Full(), Traffic: m.traffic.read(),
		EvictsAllKeys: strings.HasPrefix(config.Policy.String(), "allkeys"), Vitals: m.vitals(),
		MinReplicas: m.opts.MinReplicas(), TakesSnapshot: m.opts.TakesSnapshot(),
	}
}

// SetBudget implements cluster.Reporter.
func (m *Member) SetBudget(b placement.Budget) {
	m.opts.Shards.Memory.SetReservations(b.Reservations)
	m.opts.Shards.Memory.SetMaxServed(b.MaxServed)
	m.opts.Shards.Memory.LimitGrowth(b.MaxGrowth, b.LimitsGrowth)
	m.opts.Shards.Memory.EvictsForRepairs.Store(b.MayEvict)
}

// Stall implements cluster.Reporter.
func (m *Member) Stall() cluster.Stall { return m.opts.Watchdog.Stall() }

// UnusableReplicas implements cluster.Reporter.
func (m *Member) UnusableReplicas() []topology.MemberNumber {
	return m.opts.Replication.UnusableReplicas()
}

// FailoverPending implements cluster.Reporter.
func (m *Member) FailoverPending() bool { return m.opts.Replication.FailoverPending() }

// DurableOffset implements cluster.Reporter.
func (m *Member) DurableOffset() uint64 {
	if m.opts.Journal == nil {
		return 0
	}
	return m.opts.Journal.DurableOffset()
}

// ShardLoads returns the size and load of the shards that are open on this node. Shards that are assigned here but not
// yet open are omitted, so the previous primary's last report stays in effect.
func (m *Member) ShardLoads() (loads []catalog.ShardLoad) {
	topo := m.opts.Topology.Load()
	for i, h := range m.opts.Shards.All() {
		if topo.IsLocal(i) && h.RemotePrimary() == 0 {
			epoch := topo.Assignments[i].Epoch
			points := h.SplitPoints(epoch)
			loads = append(loads, catalog.ShardLoad{
				Shard: i, Keys: h.Stats().Keys.Load(), Load: h.Stats().Used.Load(),
				OpsPerSec: int64(m.opts.Samples.ShardRates.Rate(i)), Epoch: epoch, Hot: h.Hot(),
				DataMedian: points.ByBytes.Median(), OpsMedian: points.ByCommands.Median(),
			})
		}
	}
	return loads
}

// MoveProgress returns the progress of this node's outgoing shard moves and full syncs.
func (m *Member) MoveProgress() (moves []cluster.Move) {
	now := m.opts.Clock.UnixMilli()
	for _, move := range m.opts.Moves.Moves() {
		moves = append(moves, cluster.Move{
			Shard: move.Shard, ID: move.ID, Phase: move.Phase, Age: now - move.Started,
			Keys: move.KeysSent, Bytes: move.Bytes, KeysLeft: move.KeysLeft,
		})
	}
	return append(moves, m.opts.Replication.SyncProgress()...)
}

// RecentSplits implements control.Cluster.
func (m *Member) RecentSplits() []control.SplitStatus { return m.splits.Recent() }

// RecordSplits remembers, for Status, the splits that ended between two successive topologies.
func (m *Member) RecordSplits(before, after *topology.Topology) {
	m.splits.Observe(before, after, m.opts.Clock.UnixMilli())
}

// LastAbort implements control.Cluster.
func (m *Member) LastAbort() (move uint64, cause string) { return m.opts.Moves.LastAbort() }

// JoinCommand implements control.Cluster.
func (m *Member) JoinCommand() string { return m.opts.JoinCommand() }

// Links implements control.Cluster.
func (m *Member) Links() []control.PeerLink {
	var links []control.PeerLink
	for _, l := range m.opts.Peers.Links() {
		links = append(links, control.PeerLink{Peer: l.Peer, Up: l.Up, Since: l.Since, Unsent: l.Unsent})
	}
	return links
}

// SwapFunctions implements control.Cluster.
func (m *Member) SwapFunctions(ctx context.Context, prev, next *script.Functions) (swapped bool, err error) {
	return m.opts.Functions.SwapFunctions(ctx, prev, next)
}

// FlushDisks implements control.Cluster.
func (m *Member) FlushDisks(ctx context.Context) error {
	_, err := recovery.Flush(ctx, cluster.RecoveryPoints{Cluster: m.Cluster}, m.opts.Topology.Load())
	return err
}

// Flusher implements control.Cluster.
func (m *Member) Flusher() *recovery.Flusher { return m.opts.Recovery.Flusher() }

// ReplicationStats implements control.Cluster.
func (m *Member) ReplicationStats() replication.Stats { return m.opts.Replication.Stats() }

// HasRecoveryPoint implements control.Cluster.
func (m *Member) HasRecoveryPoint() bool {
	return len(cluster.RecoveryPoints{Cluster: m.Cluster}.LastPoint().Positions) > 0
}

// ViewReplica implements control.Cluster.
func (m *Member) ViewReplica(shard int, f func(*keyspace.Keyspace) bool) bool {
	return m.opts.Replication.Peek(shard, f)
}
