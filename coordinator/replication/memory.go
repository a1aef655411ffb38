package replication

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A partner cannot evict from a copy. So it gets one only where that fits into its maxmemory, and loses one that outgrows it. Else the death
// of one node could make the others run out of memory.

// leastGrowth is by how many bytes a copy may grow in any case while its partner is full: see outgrown.
const minGrowthAllowance = 16 << 20

var errFull = errors.New("the partner has no room for the copy within its maxmemory")

// Memory tells who has room for copies.
type Memory struct {
	// Room tells whether a member is not full.
	HasHeadroom func(topology.MemberNumber) bool
	// Spare returns for how many more bytes this node has room.
	Headroom func() int64
	// Node is charged with the memory of this node's replicas. It may be nil.
	Node *engine.Memory
}

// accounts returns where the memory of a replica is charged. The replica is data if the topology wants it on this node.
// Otherwise it is in transit: it is only kept until its successor is in sync or its shards have been promoted, and
// evicting keys for it would be a permanent loss for a temporary need.
func (c *localReplica) accounts() replay.Accounts {
	node, d := c.mgr.opts.Memory.Node, c.mgr.opts.Topology.Load()
	if node == nil {
		return replay.Accounts{}
	}
	m := d.Member(c.primary.Member)
	if m == nil || m.IncarnationID != c.primary.IncarnationID || !replicates(d, m.Number) || c.disconnectedAt.Load() != nil && !isInSync(d, c) {
		return replay.Accounts{Data: &node.Transit, Transit: &node.Transit}
	}
	return replay.Accounts{Data: &node.Replicas, Transit: &node.Transit, Freeing: &node.FreeingReplicas}
}

// updateAccounts applies changes of the topology to the accounts of the replicas, and charges the shards that this node has
// handed over but still keeps. The caller holds p.mu.
func (mgr *Manager) updateAccounts() {
	for _, c := range mgr.local {
		c.standbyRef.Load().ChargeTo(c.accounts())
	}
	retained := int64(0)
	for _, prev := range mgr.retained {
		retained += prev.ks.Arena.Footprint()
	}
	if node := mgr.opts.Memory.Node; node != nil {
		node.Transit.Add(retained - mgr.retainedBytes)
	}
	mgr.retainedBytes = retained
}

// FreeDeleted frees a bounded part of the deleted values in this node's replicas, and reports whether calling it again
// can free more. It does not block, so that an event loop can call it before it refuses a write or evicts a key.
func (mgr *Manager) FreeDeleted() (more bool) {
	if !mgr.mu.TryLock() {
		return true
	}
	replicas := slices.Collect(maps.Values(mgr.local))
	mgr.mu.Unlock()
	for _, c := range replicas {
		if !c.mu.TryLock() {
			more = true
			continue
		}
		more = !c.applying && !c.closed && c.standby.Collect() || more
		c.mu.Unlock()
	}
	return more
}

// fits returns errFull unless the partner has room for these shards, and with margin for an eighth more.
func checkHeadroom(ctx context.Context, r *remoteReplica, l *replicaLink, shards []*shard.Handle, margin bool) error {
	switch {
	case len(shards) == 0 || r.switchbackOnly: // it has had them before
		return nil
	case !r.mgr.opts.Memory.HasHeadroom(r.id.Member):
		return errFull
	}
	need := int64(0)
	for _, s := range shards {
		s.Call(func(e *engine.Engine) {
			used, _ := e.MemoryUsage()
			need += used
		})
	}
	if margin {
		need += need / 8
	}
	headroom, err := l.requestUint64(ctx, frameGetHeadroom)
	if err == nil && need > int64(headroom) {
		return errFull
	}
	return err
}

// growth has how many bytes this node's shards took when a partner became full; 0: it is not.
type growthBaseline int64

// outgrown tells whether this node's shards have grown by an eighth since the partner is full. A partner that is full for its own keys,
// or as its limit was lowered, keeps the copy until then.
func (g *growthBaseline) exceeded(r *remoteReplica) bool {
	if r.mgr.opts.Memory.HasHeadroom(r.id.Member) {
		*g = 0
		return false
	}
	now := growthBaseline(1)
	for _, s := range r.mgr.opts.Shards {
		now += growthBaseline(s.Engine.Resident.Load())
	}
	if *g == 0 {
		*g = now
	}
	return now-*g > max(*g/8, minGrowthAllowance)
}

// lacksRoom says in the log that a partner has no room, once until it has had some.
func (r *remoteReplica) warnFull() {
	if !r.warnedFull {
		r.mgr.opts.Logger.Warn("a partner has no room for copies of this node's shards: raise its maxmemory, or add a node", "partner", r.member.Name)
	}
	r.warnedFull = true
}

// free has a partner free its copy, which the catalog does not count. The partner ends the link instead of an answer.
func freeRemote(ctx context.Context, r *remoteReplica, l *replicaLink) {
	if r.warnFull(); awaitTopology(ctx, r, l) == nil {
		_, _ = l.request(ctx, frameFree)
	}
}
