package sim

import (
	"github.com/troupedb/troupe/coordinator/replication/failover"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A replica acknowledges frames as soon as it receives them, but a slow node applies them later. This file models that
// delay with the same rules as package replication. Frames and queries wait in one queue. The replication link is not
// read while the queue is long. Any caller that needs the replica's data waits until the queue is empty.

const (
	// maxApplyBacklog is the number of unapplied bytes above which the link is no longer read. Reading resumes when the
	// backlog has fallen to half of that.
	maxApplyBacklog = 1024
	// drainAfter is how many milliseconds a caller waits for the queue to drain before the link is paused to stop new
	// frames from arriving.
	drainAfter = 20
	// maxApplyDelay is the longest time that a slow node takes to apply a frame, in milliseconds.
	maxApplyDelay = 200
	// One in every stuckOneIn slow nodes applies nothing, as if it were busy with one very large frame.
	stuckOneIn = 3
	// stallRate is the probability that a replica gets stuck just as its primary crashes or switches over. It stays
	// stuck for up to maxFailoverStall or maxSwitchoverStall milliseconds, respectively.
	stallRate, maxFailoverStall, maxSwitchoverStall = 0.5, 4500, 500
)

// replicaFaults holds the injected faults that affect a node's replicas: memory exhaustion and slow apply.
type replicaFaults struct {
	outOfMemoryUntil int64 // The node is out of memory until this time.
	slowUntil        int64 // Until this time, applying a frame takes up to applyDelay milliseconds.
	applyDelay       int64
	stuck            bool // Nothing is applied before slowUntil.
}

// applyQueue holds what a replica has received but not yet applied.
type applyQueue struct {
	items      []applyItem
	bytes      int   // total size of items
	largest    int   // size of the largest item ever queued
	paused     bool  // The replication link is not being read.
	drainSince int64 // when a caller started waiting for the queue to drain, or 0
}

// applyItem is a queued frame or query.
type applyItem struct {
	size      int
	dependsOn func() *replica // if not nil, returns another replica that must catch up first
	do        func()
}

// slowDown makes the node slow to apply frames for a random period.
func (n *node) slowDown() {
	w := n.w
	n.slowUntil = w.now + w.between(50, maxCut)
	n.applyDelay, n.stuck = w.between(2, maxApplyDelay), w.rng.IntN(stuckOneIn) == 0
	w.trace("node %d is slow: %+v", n.number, n.replicaFaults)
}

// stallReplicas stalls some of p's replicas for up to limit milliseconds. It is called just before a failover or
// switchover needs them.
func (p *process) stallReplicas(limit int64) {
	w := p.w
	for _, rs := range p.senders {
		if n := rs.to.node; w.opts.Faults.ApplyLag > 0 && w.chance(stallRate) {
			n.slowUntil, n.applyDelay, n.stuck = w.now+w.between(limit/2, limit), maxApplyDelay, true
			w.trace("node %d is stalled: %+v", n.number, n.replicaFaults)
		}
	}
}

// isSlow reports whether the node is currently slow to apply frames.
func (n *node) isSlow() bool { return !n.w.faultsStopped && n.w.now < n.slowUntil }

// busy reports whether the replica has unapplied items. It returns false if r is nil.
func (r *replica) busy() bool { return r != nil && len(r.items) > 0 }

// blocked reports whether the item must wait for another replica to catch up.
func (item *applyItem) blocked() bool { return item.dependsOn != nil && item.dependsOn().busy() }

// enqueue applies an item immediately if it can, and queues it otherwise.
func (r *replica) enqueue(item applyItem) {
	w := r.host.w
	if !r.busy() && !r.host.node.isSlow() && !item.blocked() {
		item.do()
		return
	}
	w.Stats.Queued++
	r.items, r.bytes, r.largest = append(r.items, item), r.bytes+item.size, max(r.largest, item.size)
	if r.bytes > maxApplyBacklog+r.largest {
		w.fail("node %d has %d unapplied bytes of the log of node %d", r.host.number, r.bytes, r.primary.number)
	}
	if r.bytes > maxApplyBacklog || r.drainSince != 0 && w.now-r.drainSince > drainAfter {
		w.Stats.ReadsPaused++
		r.paused = true
	}
	if len(r.items) == 1 {
		r.scheduleApply()
	}
}

// scheduleApply applies the queued items one at a time, with a delay before each.
func (r *replica) scheduleApply() {
	ms, n := int64(1), r.host.node
	if n.isSlow() {
		ms = n.w.between(1, n.applyDelay)
	}
	r.host.after(ms, func() {
		if r.busy() && !(n.isSlow() && n.stuck) && !r.items[0].blocked() {
			r.applyNext()
		}
		if r.busy() {
			r.scheduleApply()
		} else {
			n.w.checkSurvivors()
		}
	})
}

// applyNext applies the first queued item.
func (r *replica) applyNext() {
	item := r.items[0]
	r.items, r.bytes = r.items[1:], r.bytes-item.size
	if item.do(); !r.busy() {
		r.drainSince = 0
	}
	r.paused = r.paused && (r.bytes >= maxApplyBacklog/2 || r.drainSince != 0)
}

// drain applies all queued items at once. It is for callers that would wait in production but whose wait is not
// simulated. If the replica's process has exited, drain discards the items instead.
func (r *replica) drain() {
	if r.host.dead {
		r.applyQueue = applyQueue{}
	}
	for r.busy() {
		r.applyNext()
	}
}

// awaitApplied waits until the replica has applied everything it received, or until its process has exited. It
// increments *count if it has to wait. It must be called from the promotion coroutine.
func (r *replica) awaitApplied(count *int) {
	p := r.host
	if r.busy() {
		*count++
		p.w.trace("node %d waits for %d bytes of the log of %d", p.number, r.bytes, r.primary.number)
		r.drainSince = p.w.now
	}
	for r.busy() && !p.dead {
		p.after(maxFastDelay, func() { p.promotion.resume() })
		p.promotion.yield(struct{}{})
	}
}

// awaitedReplica is the failover.Replica of a process that is being promoted. Its methods wait for the replica to catch
// up.
type awaitedReplica struct{ *replica }

// WithLog implements failover.Replica.
func (r awaitedReplica) WithLog(f func(failover.Log)) {
	r.replica.awaitApplied(&r.host.w.Stats.LatePromotions)
	r.replica.WithLog(f)
}

// Finish implements failover.Replica.
func (r awaitedReplica) Finish() (*replay.State, error) {
	r.replica.awaitApplied(&r.host.w.Stats.LatePromotions)
	return r.replica.Finish()
}
