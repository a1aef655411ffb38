package replication

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/replication/replica"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// localReplica is this node's replica of one log, which is to say of one incarnation of another node. It drives a
// replica.Machine: an inboundLink feeds the machine, and the applier, a supervised actor, carries out its entries. A
// localReplica outlives its links, and exists until its log has ended or the node no longer needs it.
type localReplica struct {
	mgr            *Manager
	primary        topology.Replica
	lastGrant      *grantTime
	disconnectedAt atomic.Pointer[time.Time] // when the link closed; nil while it is open
	// failure holds the error that made the replica unusable, or nil.
	failure      atomic.Pointer[error]
	warnUnusable sync.Once
	// restored is set if the replica comes from the disk and has had no link since. After a power failure, it may lack
	// the last records that the previous incarnation acknowledged.
	restored atomic.Bool
	// mirrorRef equals mirror, so that memory accounting can read it without the lock.
	mirrorRef atomic.Pointer[mirror.Mirror]
	done      chan struct{} // closed once the replica has given up its data

	mu     syncutil.LongMutex
	log    replica.Machine
	link   *inboundLink   // the latest link, which may have closed
	mirror *mirror.Mirror // owned by the applier while applying is set
	closed bool           // the mirror is gone, or about to be
	// linkActivity, if not nil, is closed when the link next delivers frames or closes.
	linkActivity chan struct{}
	// successors holds, once the log has ended, the new epochs of the shards that go to the table of copies.
	successors map[int]uint64
	applierState
	journalState
}

func newLocalReplica(primary topology.Replica, mgr *Manager, lastGrant *grantTime, s *mirror.Mirror) *localReplica {
	r := &localReplica{primary: primary, mgr: mgr, lastGrant: lastGrant, done: make(chan struct{})}
	r.setMirror(s)
	r.idle.L = &r.mu
	r.pid = mgr.opts.System.Root.Spawn(
		actor.PropsFromProducer(func() actor.Actor { return r }, system.AlwaysRestart()))
	return r
}

func (r *localReplica) setMirror(s *mirror.Mirror) {
	r.mirror = s
	r.mirrorRef.Store(s)
	s.SetHooks(r.takeCopy, r.handOver)
	s.ChargeTo(r.accounts())
}

// takeCopy implements replay.Replay.PromotedData. If the catalog relies on a copy that the node lacks, the replica
// becomes unusable, so that it is not promoted without the shard.
func (r *localReplica) takeCopy(shard int, epoch uint64, base topology.Base) *keyspace.Keyspace {
	c := r.mgr.copies.take(shard, func(c replay.Shard) bool { return c.Base == base })
	a := r.mgr.copies.assignment(shard)
	switch {
	case c.KS != nil:
		r.mgr.counters.reused.Add(1)
	case a.Epoch == epoch && a.Inherited.Contains(r.mgr.opts.Topology.Load().Self):
		r.mu.Lock()
		defer r.mu.Unlock()
		r.fail(errNoCopy)
	}
	return c.KS
}

// attach makes l the replica's link. It returns false if the replica is unusable or its log has ended.
func (r *localReplica) attach(l *inboundLink) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log.Ended() || r.closed || r.failure.Load() != nil {
		return false
	}
	r.disconnect()
	r.link, l.replica = l, r
	r.log.Reconnect()
	r.disconnectedAt.Store(nil)
	r.restored.Store(false)
	return true
}

// disconnect closes the replica's link. The caller must hold r.mu.
func (r *localReplica) disconnect() {
	if r.link != nil {
		r.link.sock.Disconnect()
	}
}

// stored returns the position up to which the replica has received the log.
func (r *localReplica) stored() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Stored()
}

// awaitStored blocks until the replica has received the log up to position. It fails if the link closes first.
func (r *localReplica) awaitStored(ctx context.Context, position uint64) error {
	for {
		r.mu.Lock()
		if r.linkActivity == nil {
			r.linkActivity = make(chan struct{})
		}
		activity, reached, disconnected := r.linkActivity, r.log.Stored() >= position, r.disconnectedFor(0)
		r.mu.Unlock()
		switch {
		case reached:
			return nil
		case disconnected:
			return errClosed
		}
		select {
		case <-activity:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// notifyLinkActivity wakes the callers of awaitStored. The caller must hold r.mu.
func (r *localReplica) notifyLinkActivity() {
	if r.linkActivity != nil {
		close(r.linkActivity)
		r.linkActivity = nil
	}
}

// fail makes the replica unusable and closes its link. The caller must hold r.mu.
func (r *localReplica) fail(err error) {
	if r.failure.CompareAndSwap(nil, &err) && !r.closed {
		r.writeUnusable()
		r.mgr.hadFailure.Store(true)
		r.mgr.auditedEpoch.Store(0)
	}
	r.disconnect()
}

// disconnectedFor reports whether the link has been closed for at least d.
func (r *localReplica) disconnectedFor(d time.Duration) bool {
	t := r.disconnectedAt.Load()
	return t != nil && time.Since(*t) >= d
}

// release passes a shard to the table of copies once the log has been applied up to base, where the shard's epoch
// ended. It does nothing if the replica has not received that much. It does not block.
func (r *localReplica) release(shard int, epoch uint64, base topology.Base) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed && r.log.Release(shard, epoch, base.Position) {
		r.mgr.copies.expect(shard, base)
		r.startApplier()
	}
}

// endAt closes the link and ends the log at cut. Once it has been applied that far, the shards in successors go to the
// table of copies, provided that the replica can end exactly at cut. The others are freed unless the node is a stale
// member. endAt does not block. The caller must hold r.mu.
func (r *localReplica) endAt(cut uint64, successors map[int]uint64) {
	if r.closed || r.log.Ended() {
		return
	}
	r.disconnect()
	if r.log.End(cut) {
		r.successors = successors
	}
	for n := range r.successors { // iteration order does not matter
		r.mgr.copies.expect(n, topology.Base{Log: r.primary.IncarnationID, Position: cut})
	}
	r.startApplier()
}

// drop frees the replica, after it has released the shards that were switched over or are still needed. It does not
// block.
func (r *localReplica) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endAt(r.log.Committed(), nil)
}

// finish gives up the replica's data when the applier has reached the end of the log, which is at position cut.
func (r *localReplica) finish(cut uint64) {
	r.mu.Lock()
	r.closed = true
	r.idle.Broadcast()
	r.mu.Unlock()
	defer r.exit(topology.Base{Log: r.primary.IncarnationID, Position: cut})
	r.releaseListed()
	if err := r.failure.Load(); len(r.successors) > 0 && (err == nil || !errors.Is(*err, errPanicked)) {
		r.handOverShards(cut)
	} else {
		for n, epoch := range r.successors { // An earlier copy may have missed changes.
			r.mgr.discardOutdated(n, epoch)
		}
		r.mirror.Close()
	}
	r.mgr.writeDiscard(r.primary.IncarnationID, cut)
}

// exit removes a replica that has given up its data, and stops its actor. It withdraws any copies that are still
// expected from the end of its log, so that no promotion waits for them.
func (r *localReplica) exit(end topology.Base) {
	for n := range r.successors { // iteration order does not matter
		r.mgr.copies.put(n, replay.Shard{Base: end})
	}
	r.mgr.forget(r)
	r.mgr.opts.System.Root.Stop(r.pid)
	close(r.done)
}

// stop frees the replica at once, because the node is stopping. It stays in the journal.
func (r *localReplica) stop() {
	r.mu.Lock()
	r.disconnect()
	r.closed = true
	r.idle.Broadcast()
	for r.applying {
		r.idle.Wait()
	}
	r.mu.Unlock()
	select {
	case <-r.done:
	default:
		r.mirror.Close()
		r.exit(topology.Base{})
	}
}

// onTopology does what the replica can do only once the node has applied a topology. It may block.
func (r *localReplica) onTopology(applied uint64) {
	r.mu.Lock()
	link := r.link
	r.mu.Unlock()
	if link != nil {
		link.respondIfApplied(applied)
	}
	r.markServedElsewhere()
}

// markServedElsewhere stops counting toward maxmemory the shards that have left the primary, or whose replica on this
// node is being replaced. The replica may still have the former, because it can be disconnected or behind.
func (r *localReplica) markServedElsewhere() {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Unlike whenIdle, this wait never pauses the link, because accounting is not urgent.
	for r.applying && !r.closed {
		r.idle.Wait()
	}
	if topo := r.mgr.opts.Topology.Load(); !r.closed {
		r.mirror.MarkServedElsewhere(func(n int) bool {
			a := topo.AssignmentOf(n)
			return a.Primary != r.primary.Member || !a.Wanted.Contains(topo.Self)
		})
	}
}
