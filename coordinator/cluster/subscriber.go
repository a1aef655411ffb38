package cluster

import (
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// Snapshot is the state of the cluster that a node must act on. It is immutable.
type Snapshot struct {
	// Topology is replaced only by one with a higher epoch. Its leader and voters may therefore be out of date;
	// Cluster.Topology returns the current values.
	Topology  *topology.Topology
	Functions *catalog.Functions // the function libraries at the epoch of Topology or a later one
	// Settings holds the cluster's settings as name-value pairs, which override Chosen. Neither has changed since
	// SettingsEpoch.
	Settings      []string
	Chosen        []catalog.ChosenSetting
	SettingsEpoch uint64
	// Upstream is the state of the import or the standby. It is nil if there has never been one.
	Upstream *catalog.Upstream
	// FlushEpoch is the epoch at which all cached scripts were last dropped.
	FlushEpoch uint64
	// Suspected has an entry for each other member, which is true if this node suspects that the member is down.
	Suspected map[topology.MemberNumber]bool
}

// ReadSharedState updates the fields that are independent of the topology, in a snapshot that is not yet published.
func (next *Snapshot) ReadSharedState(s *catalog.State) {
	if next.Settings == nil || s.SettingsEpoch() != next.SettingsEpoch {
		next.Settings, next.Chosen, next.SettingsEpoch = settingPairs(s), s.ChosenSettings(), s.SettingsEpoch()
	}
	next.Functions, next.FlushEpoch = s.Functions(), s.FlushEpoch()
	next.Upstream = s.Upstream()
}

// Subscriber is the part of a node that serves clients, as the cluster sees it. Calls to one method do not overlap,
// unless noted.
type Subscriber interface {
	// Apply brings the node from one snapshot to the next, which may be equal. Intermediate states may be skipped. In
	// the first call, prev is the zero Snapshot. A lease that was granted at some epoch takes effect only after Apply
	// has returned for that epoch.
	Apply(prev, next Snapshot)
	// RenewLease receives the time until which the node may serve its shards, as measured by Clock.Elapsed. It must not
	// block. The lease is not part of a Snapshot, because its renewal must not wait for a slow Apply.
	RenewLease(until time.Duration)
	// Stop tells the node that this incarnation cannot continue. The cause is ErrSuperseded, or the error that has
	// stopped the node's catalog, such as a failed sync of its log. Without its catalog, a node can neither renew its
	// lease nor hand off its shards. Calls may overlap.
	Stop(cause error)
}

// ErrSuperseded means that the cluster has replaced this incarnation, typically by a failover. The incarnation must not
// serve again, but the member may rejoin as a new incarnation. A witness is also superseded when all data nodes have
// stopped and none has a disk.
var ErrSuperseded = errors.New("this incarnation has been superseded")

// Reporter supplies what a running node tells the leader in its heartbeats. Its methods must not block, and calls may
// overlap.
type Reporter interface {
	// Resources returns this node's room for data and its traffic.
	Resources() catalog.Resources
	// SetBudget receives what the leader has concluded from the reports of all nodes. It must not modify the budget.
	SetBudget(placement.Budget)
	// ShardLoads returns the loads of this node's shards.
	ShardLoads() []catalog.ShardLoad
	// MoveProgress returns the progress of this node's outgoing shard moves and full syncs.
	MoveProgress() []Move
	// Stall reports whether an event loop or shard of this node is blocked.
	Stall() Stall
	// DurableOffset returns the offset up to which this node has synced its journal, or 0 if it has none.
	DurableOffset() uint64
	// UnusableReplicas returns the members that this node has recently found to be unreachable or full.
	UnusableReplicas() []topology.MemberNumber
	// FailoverPending reports whether this node may have the last replica of a shard whose primary appears to have
	// failed.
	FailoverPending() bool
}

// servingNode holds the arguments of Cluster.Run.
type servingNode struct {
	Subscriber
	Reporter
}
