package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A node cannot evict keys from a replica. It therefore accepts a replica only if it fits within maxmemory, and drops a
// replica that outgrows that limit. Otherwise the failure of one node could make the others run out of memory.

// minGrowthAllowance is how many bytes a replica may always grow while its node is full; see growthBaseline.exceeded.
const minGrowthAllowance = 16 << 20

// Memory gives a Manager access to memory accounting.
type Memory struct {
	// HasHeadroom reports whether a member can accept more data.
	HasHeadroom func(topology.MemberNumber) bool
	// Headroom returns how many more bytes of replica data this node can accept.
	Headroom func() int64
	// Node is charged with the memory of this node's replicas. It may be nil.
	Node *engine.Memory
}

// accounts returns the accounts to charge for the replica's memory. The replica counts as data if the topology places
// it on this node. Otherwise it counts as in transit, because it is kept only until its replacement is in sync or its
// shards have been promoted. Memory in transit does not cause eviction, since keys would be lost permanently to meet a
// temporary need.
func (r *localReplica) accounts() replay.Accounts {
	node, topo := r.mgr.opts.Memory.Node, r.mgr.opts.Topology.Load()
	if node == nil {
		return replay.Accounts{}
	}
	m := topo.Member(r.primary.Member)
	if m == nil || m.IncarnationID != r.primary.IncarnationID || !topo.WantsReplicaOn(m.Number, topo.Self) ||
		r.disconnectedAt.Load() != nil && !topo.HoldsShardOf(m.Number, topo.Self) {
		return replay.Accounts{Data: &node.Transit, Transit: &node.Transit, Backlogs: &node.Backlogs}
	}
	return replay.Accounts{
		Data: &node.Replicas, Transit: &node.Transit, Freeing: &node.FreeingReplicas, Backlogs: &node.Backlogs,
	}
}

// updateAccounts applies topology changes to the accounts of the local replicas, and charges the memory of the table
// of copies. The caller must hold mgr.mu.
func (mgr *Manager) updateAccounts() {
	for _, replica := range mgr.local {
		replica.mirrorRef.Load().ChargeTo(replica.accounts())
	}
	copyBytes := mgr.copies.bytes()
	if node := mgr.opts.Memory.Node; node != nil {
		node.Transit.Add(copyBytes - mgr.copyBytes)
	}
	mgr.copyBytes = copyBytes
}

// Collect starts garbage collection on each idle local replica, which frees deleted values and compacts memory. It does
// one step for each replica itself. The replicas' actors continue in the background until budget has elapsed.
func (mgr *Manager) Collect(budget time.Duration) {
	deadline := time.Now().Add(budget)
	for _, r := range mgr.localReplicas() {
		if !r.mu.TryLock() {
			continue
		}
		// The first step runs here, so that a replica with nothing to collect does not wake its actor.
		if !r.applying && !r.closed && r.collect() {
			r.collectUntil = deadline
			r.startApplier()
		}
		r.mu.Unlock()
	}
}

// collect does one step of freeing the values that the primary has deleted, or else of compacting the replica. The
// caller must own the mirror.
func (r *localReplica) collect() (hasMore bool) {
	return r.mirror.Collect() || r.mirror.Compact(time.Now().UnixMilli())
}

// FreeDeleted frees a bounded batch of deleted values in this node's replicas, and reports whether another call may
// free more. It never blocks, so an event loop can call it before refusing a write or evicting a key.
func (mgr *Manager) FreeDeleted() (hasMore bool) {
	if !mgr.mu.TryLock() {
		return true
	}
	replicas := slices.Collect(maps.Values(mgr.local))
	mgr.mu.Unlock()
	for _, replica := range replicas {
		if !replica.mu.TryLock() {
			hasMore = true
			continue
		}
		hasMore = !replica.applying && !replica.closed && replica.mirror.Collect() || hasMore
		replica.mu.Unlock()
	}
	return hasMore
}

// growthBaseline is the size in bytes that the replica's shards had when the replica's node reached maxmemory. It is 0
// while the replica's node has headroom.
type growthBaseline struct{ bytes int64 }

// exceeded reports whether the replica's shards have grown by more than an eighth since the replica's node became full.
// The replica is not dropped before then, because the cause may be that node's own keys or a lowered maxmemory.
func (g *growthBaseline) exceeded(r *remoteReplica) bool {
	if r.mgr.opts.Memory.HasHeadroom(r.id.Member) {
		g.bytes = 0
		return false
	}
	size, topo := int64(1), r.mgr.opts.Topology.Load()
	for i := range topo.Assignments {
		if topo.IsLocal(i) && topo.Assignments[i].InSync.Contains(r.id.Member) {
			size += r.mgr.opts.Shards.Get(i).Stats().Resident.Load()
		}
	}
	if g.bytes == 0 {
		g.bytes = size
	}
	return size-g.bytes > max(g.bytes/8, minGrowthAllowance)
}
