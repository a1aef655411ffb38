package replication

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// What a shard had when this node has handed it over is the copy that the new owner's log goes on with, if that comes here.

// parted is the data of a shard that this node has handed over.
type retainedShard struct {
	epoch uint64 // the last one here
	ks    *keyspace.Keyspace
	at    time.Time
}

// Keep takes the data of a shard that this node has handed over, whose last epoch here was this one.
func (mgr *Manager) Retain(shard int, epoch uint64, ks *keyspace.Keyspace) {
	d := mgr.opts.Topology.Load()
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if a := d.Assignments[shard]; mgr.retained == nil || !replicates(d, a.Primary) && a.PreferredPrimary != d.Self {
		go ks.Close() // it may be large
		return
	}
	if prev, ok := mgr.retained[shard]; ok {
		go prev.ks.Close()
	}
	mgr.retained[shard] = retainedShard{epoch, ks, time.Now()}
}

// partFor is how long a copy waits for this node to hear that it has handed a shard over.
const retainedShardTimeout = time.Second

// former is that of replay.Replay. The new owner's log may come before this node hears of the exchange.
func (mgr *Manager) baseKeyspace(shard int, epoch uint64) *keyspace.Keyspace {
	for end := time.Now().Add(retainedShardTimeout); mgr.ctx.Err() == nil && time.Now().Before(end); time.Sleep(time.Millisecond) {
		here := false
		mgr.opts.Shards[shard].Call(func(e *engine.Engine) { here = !e.Closed() && e.Epoch() == epoch })
		mgr.mu.Lock()
		prev, ok := mgr.retained[shard]
		if ok = ok && prev.epoch == epoch; ok {
			delete(mgr.retained, shard)
		}
		mgr.mu.Unlock()
		if ok {
			mgr.reused.Add(1)
			return prev.ks
		}
		if ks, wait := mgr.baseFromOtherReplica(shard, epoch); ks != nil || !wait && !here {
			return ks
		}
	}
	return nil
}

// passedOn is former for a shard that one other node has handed over to another, where this one has copies of both. wait tells
// that it may be there soon.
func (mgr *Manager) baseFromOtherReplica(shard int, epoch uint64) (ks *keyspace.Keyspace, wait bool) {
	d := mgr.opts.Topology.Load()
	if d.ReplicationFactor <= 2 || d.LocalMember() == nil {
		return nil, false
	}
	a := d.Assignments[shard]
	from, c := d.ByIncarnation(a.PromotedFrom), mgr.findLocal(a.PromotedFrom)
	if a.Epoch != epoch+1 || !a.FromSwitchover() || from == nil || !from.HasInSyncReplica(d.LocalMember()) || c == nil {
		return nil, a.Epoch <= epoch
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.applying || c.closed { // its goroutine may wait for the caller's
		return nil, !c.closed
	}
	s, err := c.standby.Detach(shard) // it is complete, as the log was safe before the exchange
	if s.KS == nil || err != nil {
		return nil, false
	}
	if s.Epoch != epoch {
		s.KS.Close()
		return nil, false
	}
	mgr.reused.Add(1)
	return s.KS, false
}

// mutual tells whether this node gets the log of a member that is to have a copy of its own.
func replicates(d *topology.Topology, primary topology.MemberNumber) bool {
	return slices.Contains(placement.Replicas(d.Members, primary, d.ReplicationFactor-1), d.Self)
}
