package replication

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A node cannot evict keys from a replica. It therefore accepts a replica only if it fits within maxmemory and its
// overdraft, and drops a replica that outgrows that limit. Otherwise the failure of one node could make the others run
// out of memory.

// minGrowthAllowance is how many bytes a replica may always grow while its node is full; see growthBaseline.exceeded.
const minGrowthAllowance = 16 << 20

// Memory gives a Manager access to memory accounting.
type Memory struct {
	// HasHeadroom reports whether a member can accept more data.
	HasHeadroom func(topology.MemberNumber) bool
	// Headroom returns the largest size in bytes that this node accepts for a replica of the shard with the given first
	// slot. Unless mayOverdraw is set, the replica must fit within maxmemory.
	Headroom func(firstSlot int, mayOverdraw bool) int64
	// Node is charged with the memory of this node's replicas.
	Node *engine.Memory
	// Indexer indexes the documents of this node's replicas. It may be nil.
	Indexer keyspace.Indexer
}

// accounts returns the accounts to charge for the replica's memory. The replica counts as data if the topology places
// it on this node. Otherwise it counts as idle, because it is kept only until its replacement is in sync or its
// shards have been promoted.
func (r *localReplica) accounts() replay.Accounts {
	node, topo := r.mgr.opts.Memory.Node, r.mgr.opts.Topology.Load()
	accounts := replay.Accounts{Ledger: &node.Ledger, Backlogs: &node.Backlogs, Indexer: r.mgr.opts.Memory.Indexer}
	m := topo.Member(r.primary.Member)
	if m == nil || m.IncarnationID != r.primary.IncarnationID || !topo.WantsReplicaOn(m.Number, topo.Self) ||
		r.disconnectedAt.Load() != nil && !topo.HoldsShardOf(m.Number, topo.Self) {
		accounts.Idle = true
	} else {
		accounts.Freeing = &node.FreeingReplicas
	}
	return accounts
}

// updateAccounts applies topology changes to the accounts of the local replicas. The caller must hold mgr.mu.
func (mgr *Manager) updateAccounts() {
	for _, replica := range mgr.local {
		replica.mirrorRef.Load().ChargeTo(replica.accounts())
	}
}

// expendableCopies returns the shards of which this node may give up its stale copy to make room for another shard.
// Their primaries must be running, because the copy could otherwise be the last one.
func expendableCopies(topo *topology.Topology, suspected func(topology.MemberNumber) bool) (shards []int) {
	for i := range topo.Assignments {
		a := &topo.Assignments[i]
		if a.Stale.Contains(topo.Self) && !a.Wanted.Contains(topo.Self) &&
			topo.Member(a.Primary).State == topology.Up && !suspected(a.Primary) {
			shards = append(shards, i)
		}
	}
	return shards
}

// makeRoom gives up the expendable copies if a reservation is waiting for memory. They are freed once the catalog no
// longer lists them. The caller must hold mgr.mu.
func (mgr *Manager) makeRoom(topo *topology.Topology) {
	shards := expendableCopies(topo, mgr.opts.Suspected)
	if shards == nil || mgr.opts.Memory.Node.Waiting() == 0 || mgr.makingRoom.Load() {
		return
	}
	mgr.makingRoom.Store(true)
	mgr.wg.Go(func() {
		defer mgr.makingRoom.Store(false)
		if mgr.opts.Catalog.ForgetCopies(mgr.ctx, topo, shards) == nil { // Otherwise the next tick tries again.
			mgr.opts.Logger.Info("stale copies given up to make room for other shards", "shards", len(shards))
		}
	})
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

// growthBaseline holds, by shard, the size in bytes that a replica's shards had when its node reached maxmemory, or
// when they arrived if that was later. It is nil while the node has headroom.
type growthBaseline map[int]int64

// exceeded reports whether the shards, which now have the given sizes, have grown by more than an eighth. The replica
// is not dropped before then, because the cause may be its node's own keys or a lowered maxmemory.
func (g *growthBaseline) exceeded(sizes map[int]int64) bool {
	var before, now int64
	next := growthBaseline{}
	for n, size := range sizes { // iteration order does not matter
		next[n] = cmp.Or((*g)[n], size)
		before, now = before+next[n], now+size
	}
	*g = next
	return now-before > max(before/8, minGrowthAllowance)
}

// checkGrowth reports whether the replica has outgrown the memory of its node. The caller must hold mgr.mu.
func (r *remoteReplica) checkGrowth() bool {
	if r.mgr.opts.Memory.HasHeadroom(r.id.Member) {
		r.growth = nil
		return false
	}
	sizes, topo := map[int]int64{}, r.mgr.opts.Topology.Load()
	for i := range topo.Assignments {
		if topo.IsLocal(i) && topo.Assignments[i].InSync.Contains(r.id.Member) {
			if h := r.mgr.opts.Shards.Get(i); h.RemotePrimary() == 0 {
				sizes[i] = h.Stats().Used.Load()
			}
		}
	}
	exceeded := r.growth.exceeded(sizes)
	if exceeded {
		r.outgrown.Store(true)
	}
	return exceeded
}
