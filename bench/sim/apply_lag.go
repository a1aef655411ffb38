package sim

import (
	"github.com/troupedb/troupe/coordinator/replication/failover"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A partner acknowledges what it gets at once. While its node is slow it carries that out later, by the rules of partner/copy.go: frames and
// questions wait in one queue, the link is not read while that is long, and whoever uses the copy waits until it is empty.

const (
	// maxBehind is how many bytes of frames may wait to be carried out. With more the link is not read, until half of them are.
	maxApplyBacklog = 1024
	// drainAfter is after what time the link is not read, if frames keep on coming while somebody waits until all are carried out.
	drainAfter = 20
	// paceMost is how long a slow node takes for a frame at most.
	maxApplyDelay = 200
	// stuckOneIn is how seldom it carries out nothing at all while it is slow, as with one very large frame.
	stuckOneIn = 3
	// heldUp is how often a partner is so when its owner crashes or hands shards over: for up to heirMost and giftMost milliseconds.
	stallRate, maxFailoverStall, maxSwitchoverStall = 0.5, 4500, 500
)

// strain is what a node lacks for its copies.
type replicaFaults struct {
	fullUntil  int64 // so long it has no room
	slowUntil  int64 // so long a frame takes it up to pace milliseconds
	applyDelay int64
	stuck      bool // or all of that time
}

// behind is what a copy has got and not carried out.
type applyQueue struct {
	items      []applyItem
	bytes      int   // of those
	largest    int   // of all there were
	paused     bool  // the link is not read
	drainSince int64 // since when somebody waits until all is carried out, 0: nobody does
}

// chore is a frame or a question.
type applyItem struct {
	size      int
	dependsOn func() *replica // another copy, for which it waits; nil: none
	do        func()
}

// slowDown makes a node slow for a while.
func (n *node) slowDown() {
	w := n.w
	n.slowUntil, n.applyDelay, n.stuck = w.now+w.between(50, maxCut), w.between(2, maxApplyDelay), w.rng.IntN(stuckOneIn) == 0
	w.trace("node %d is slow: %+v", n.number, n.replicaFaults)
}

// holdUp makes some partners of a process carry out nothing for up to so long, as their copies are about to be needed.
func (p *process) stallReplicas(limit int64) {
	w := p.w
	for _, o := range p.senders {
		if n := o.to.node; w.o.Faults.ApplyLag > 0 && w.chance(stallRate) {
			n.slowUntil, n.applyDelay, n.stuck = w.now+w.between(limit/2, limit), maxApplyDelay, true
			w.trace("node %d is held up: %+v", n.number, n.replicaFaults)
		}
	}
}

// slow tells whether a node is slow.
func (n *node) isSlow() bool { return !n.w.faultsStopped && n.w.now < n.slowUntil }

// busy tells whether a copy is behind. nil is not.
func (r *replica) busy() bool { return r != nil && len(r.items) > 0 }

// blocked tells whether a chore has to wait for another copy.
func (c *applyItem) blocked() bool { return c.dependsOn != nil && c.dependsOn().busy() }

// carryOut carries out a chore now, or later.
func (r *replica) enqueue(c applyItem) {
	w := r.at.w
	if !r.busy() && !r.at.node.isSlow() && !c.blocked() {
		c.do()
		return
	}
	w.Stats.Queued++
	r.items, r.bytes, r.largest = append(r.items, c), r.bytes+c.size, max(r.largest, c.size)
	if r.bytes > maxApplyBacklog+r.largest {
		w.fail("node %d has %d bytes of the log of %d to carry out", r.at.number, r.bytes, r.primary.number)
	}
	if r.bytes > maxApplyBacklog || r.drainSince != 0 && w.now-r.drainSince > drainAfter {
		w.Stats.ReadsPaused++
		r.paused = true
	}
	if len(r.items) == 1 {
		r.scheduleApply()
	}
}

// workLater carries out the next chore in its time, and so on.
func (r *replica) scheduleApply() {
	ms, n := int64(1), r.at.node
	if n.isSlow() {
		ms = n.w.between(1, n.applyDelay)
	}
	r.at.after(ms, func() {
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

// work carries out the next chore.
func (r *replica) applyNext() {
	c := r.items[0]
	r.items, r.bytes = r.items[1:], r.bytes-c.size
	if c.do(); !r.busy() {
		r.drainSince = 0
	}
	r.paused = r.paused && (r.bytes >= maxApplyBacklog/2 || r.drainSince != 0)
}

// drain carries out all at once, for those whose waiting is not simulated. A process that has ended carries out nothing.
func (r *replica) drain() {
	if r.at.dead {
		r.applyQueue = applyQueue{}
	}
	for r.busy() {
		r.applyNext()
	}
}

// await waits until a copy has carried out all that has come, or its process has ended, and counts that. It is for the coroutine of an heir.
func (r *replica) awaitApplied(count *int) {
	p := r.at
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

// estate is a copy as a takeover.Copy of an heir, which waits for it.
type awaitedReplica struct{ *replica }

// With implements takeover.Copy.
func (e awaitedReplica) WithLog(f func(failover.Log)) {
	e.replica.awaitApplied(&e.at.w.Stats.LatePromotions)
	e.replica.WithLog(f)
}

// End implements takeover.Copy.
func (e awaitedReplica) Finish() (*replay.State, error) {
	e.replica.awaitApplied(&e.at.w.Stats.LatePromotions)
	return e.replica.Finish()
}
