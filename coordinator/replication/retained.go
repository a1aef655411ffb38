package replication

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/shard/keyspace"
)

// After a switchover, the old primary retains the shard's data. If it becomes a replica of the new primary, it applies
// the new primary's log on top of that data and avoids a full sync.

// retainedShard is the data of a shard that this node has switched over to another node.
type retainedShard struct {
	epoch uint64 // the shard's last epoch on this node
	ks    *keyspace.Keyspace
	at    time.Time
}

// Retain takes ownership of a shard's data after this node has switched the shard over. epoch is the shard's last epoch
// on this node. The data is freed unless this node is the shard's preferred primary or a replica of its new primary.
func (mgr *Manager) Retain(shard int, epoch uint64, ks *keyspace.Keyspace) {
	topo := mgr.opts.Topology.Load()
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if a := topo.Assignments[shard]; mgr.retained == nil ||
		!replicates(topo, a.Primary) && a.PreferredPrimary != topo.Self {
		go ks.Close() // freeing a large keyspace is slow
		return
	}
	if prev, ok := mgr.retained[shard]; ok {
		go prev.ks.Close()
	}
	mgr.retained[shard] = retainedShard{epoch, ks, time.Now()}
}

// retainedShardTimeout is how long baseKeyspace waits for this node to learn that it has switched a shard over.
const retainedShardTimeout = time.Second

// baseKeyspace returns the data that a switched-over shard had at the given epoch, or nil if this node does not have
// it. A local replica calls it to get the base on which it replays the new primary's log. It may block, because that
// log can arrive before this node learns of the switchover.
func (mgr *Manager) baseKeyspace(shard int, epoch uint64) *keyspace.Keyspace {
	for end := time.Now().Add(retainedShardTimeout); mgr.ctx.Err() == nil &&
		time.Now().Before(end); time.Sleep(time.Millisecond) {
		state := mgr.opts.Shards[shard].State()
		stillOpen := !state.Closed && state.Epoch == epoch
		mgr.mu.Lock()
		prev, ok := mgr.retained[shard]
		if ok = ok && prev.epoch == epoch; ok {
			delete(mgr.retained, shard)
		}
		mgr.mu.Unlock()
		if ok {
			mgr.counters.reused.Add(1)
			return prev.ks
		}
		if ks, wait := mgr.baseFromOtherReplica(shard, epoch); ks != nil || !wait && !stillOpen {
			return ks
		}
	}
	return nil
}

// baseFromOtherReplica takes a shard's base data from this node's replica of the old primary. It handles a switchover
// between two other nodes when this node is a replica of both. wait is true if the data may become available soon.
func (mgr *Manager) baseFromOtherReplica(shard int, epoch uint64) (ks *keyspace.Keyspace, wait bool) {
	topo := mgr.opts.Topology.Load()
	if topo.ReplicationFactor <= 2 || topo.LocalMember() == nil {
		return nil, false
	}
	a := topo.Assignments[shard]
	from, replica := topo.ByIncarnation(a.PromotedFrom), mgr.findLocal(a.PromotedFrom)
	if a.Epoch != epoch+1 || !a.FromSwitchover() || from == nil || !from.HasInSyncReplica(topo.LocalMember()) ||
		replica == nil {
		return nil, a.Epoch <= epoch
	}
	replica.mu.Lock()
	defer replica.mu.Unlock()
	// Do not block, because this replica's apply goroutine may be waiting for the calling goroutine.
	if replica.applying || replica.closed {
		return nil, !replica.closed
	}
	// The shard is complete, because the log was committed before the switchover.
	s, err := replica.standby.Detach(shard)
	if s.KS == nil || err != nil {
		return nil, false
	}
	if s.Epoch != epoch {
		s.KS.Close()
		return nil, false
	}
	mgr.counters.reused.Add(1)
	return s.KS, false
}

// replicates reports whether the placement policy makes this node a replica of primary.
func replicates(topo *topology.Topology, primary topology.MemberNumber) bool {
	return slices.Contains(placement.Replicas(topo.Members, primary, topo.ReplicationFactor-1), topo.Self)
}
