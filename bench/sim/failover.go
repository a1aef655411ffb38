package sim

import (
	"iter"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/replication/failover"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// With the real catalog, promoted nodes and surviving replicas run the production package failover. It blocks while
// waiting for the surviving replicas, so it runs as a coroutine. Meanwhile the promoted node keeps serving and may
// fail, but applies no further topology.

// shareTimeout is how many milliseconds a promoted node waits for a surviving replica to respond.
const shareTimeout = 1000

// promotion is the coroutine state of a process while it is being promoted.
type promotion struct {
	yield    func(struct{}) bool // suspends the coroutine; returns false if the process has exited
	resume   func()              // nil unless a promotion is in progress
	stop     func()
	deferred []*topology.Topology // topologies that arrived during the promotion
}

// promoteAll performs the switchovers and failovers that a new topology assigns to the process, and calls then when
// they are complete.
func (p *process) promoteAll(before, d *topology.Topology, then func()) {
	h := &p.promotion
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		if h.yield = yield; p.w.o.RealCatalog {
			p.applySwitchovers(before, d)
		}
		for _, f := range d.PreviousIncarnations {
			if f.Member == p.number && f.SourceLog != 0 && !p.dead {
				p.recoveredState(f.SourceLog)
			}
		}
	})
	h.stop, h.resume = stop, func() {
		if _, waits := next(); waits {
			return
		}
		later := h.deferred
		*h = promotion{}
		then()
		p.freeReplicas()
		for _, d := range later {
			p.applyTopology(d)
		}
	}
	h.resume()
}

// stepDown does what a production node does when it learns that it has been failed over: it closes its replication
// links and then its shards. Closing a shard is logged.
func (p *process) stepDown() {
	p.w.Stats.SteppedDown++
	for _, o := range p.senders {
		o.broken = true
	}
	for _, s := range p.shards {
		if s != nil {
			s.close()
		}
	}
	p.scheduleWrite()
}

// freeReplicas frees the replicas of processes that have exited, unless production code would still keep them.
func (p *process) freeReplicas() {
	d := p.env.Topology.Load()
	for of, was := range p.w.control.processes { // Iteration order does not matter.
		if r := p.replicas[was]; r != nil && !r.ended && d.IncarnationEnded(of) && !failover.Needed(d, of) &&
			!failover.HoldsOutcomes(d, of) {
			r.end().Close()
		}
	}
}

// promoteFrom finishes this process's replica of a failed process's log and returns the resulting state. That fixes the
// end of the log permanently. It returns nil if there is no replica because a previous process of this node already
// performed the failover.
func (p *process) promoteFrom(of topology.IncarnationID) *replay.State {
	w, links := p.w, failover.Links{}
	r := p.replicas[w.control.processes[of]]
	if r == nil || !r.Freeze() {
		return nil
	}
	for _, o := range p.senders {
		links[o.at.IncarnationID] = survivorLink{o.replicationLink}
	}
	var used []*replica
	copies := func(of topology.IncarnationID) failover.Replica {
		c := p.replicas[w.control.processes[of]]
		if c == nil || c == r || c.ended {
			return nil
		}
		used = append(used, c)
		return awaitedReplica{c}
	}
	all, err := failover.Promote(p.env.Topology.Load(), of, awaitedReplica{r}, copies, links)
	if err != nil && !p.dead {
		w.fail("node %d cannot be promoted in place of incarnation %d: %v", p.number, of, err)
	}
	if p.dead {
		all.Close()
		return nil
	}
	w.Stats.Held += len(r.parts)
	for _, c := range used {
		if c.ended {
			w.Stats.Unshared++
			r.parts = append(r.parts, c)
		}
	}
	if !p.superseded { // Otherwise its own successor determines where the logs end.
		r.finalizeLog()
	}
	return all
}

// finalizeLog records that the primary's log ends where this replica ends. It does the same for the logs that were
// merged into the replica.
func (r *replica) finalizeLog() {
	was, w := r.primary, r.primary.w
	w.trace("node %d holds the log of node %d up to %d of %d", r.at.number, was.number, r.position, was.last())
	if r.position < was.written {
		w.fail("node %d is promoted with the log of node %d up to %d, but it was committed up to %d",
			r.at.number, was.number, r.position, was.written)
	}
	was.logEnd = new(r.position)
	was.discardHistoryAfter(r.position)
	for _, c := range was.lateCommits {
		if c.position <= r.position {
			w.noteCommit(c.saga, c.attempt)
		}
	}
	for _, part := range r.parts {
		part.finalizeLog()
	}
}

// firstPreparer returns the first process that prepared the saga and was then failed over under the real catalog, or
// nil if there is none.
func (w *World) firstPreparer(id changelog.Saga) *process {
	for n := topology.IncarnationID(1); n <= w.control.topo.LastIncarnationID; n++ {
		if p := w.control.processes[n]; p != nil && p.logEnd != nil && p.preparedAt[id] != 0 {
			return p
		}
	}
	return nil
}

// backdate corrects the linearization point of a call that has just run on the shard. If the shard was failed over
// while its process was paused, the call saw the shard as it was before the failover. The call is moved to that point
// if it had started by then or if the process was frozen.
func (s *shardNode) backdate(o *op) {
	w := s.p.w
	if !s.p.superseded {
		return
	}
	at := slices.IndexFunc(w.history, func(m *historyEntry) bool {
		return m.shard == s.index && m.epoch > s.engine.Epoch()
	})
	if was := slices.Index(w.history, o.point); at >= 0 && at < was &&
		(o.began <= w.history[at].opened || s.p.thawed != 0) {
		if o.began > w.history[at].opened {
			w.Stats.Stale++
		}
		w.history = slices.Insert(slices.Delete(w.history, was, was+1), at, o.point)
	}
}

// Freeze implements failover.Replica.
func (r *replica) Freeze() bool {
	r.frozen = true
	return !r.ended
}

// WithLog implements failover.Replica.
func (r *replica) WithLog(f func(failover.Log)) {
	if r.drain(); !r.ended {
		f(r)
	}
}

// Finish implements failover.Replica.
func (r *replica) Finish() (*replay.State, error) { return r.end(), nil }

// Standby implements failover.Log.
func (r *replica) Standby() *standby.Standby { return r.standby }

// Position implements failover.Log.
func (r *replica) Position() uint64 { return r.position }

// After implements failover.Log.
func (r *replica) After(position uint64) []byte {
	if position > r.position || r.position-position > uint64(len(r.tail)) {
		return nil
	}
	return slices.Clone(r.tail[len(r.tail)-int(r.position-position):])
}

// Append implements failover.Log.
func (r *replica) Append(records []byte) {
	r.at.w.Stats.Extended++
	frame := append(standby.AppendRecordsHeader(nil, r.position+uint64(len(records))), records...)
	r.receive(frame)
	r.apply(frame)
}

// survivorLink adapts a replicationLink to failover.Link.
type survivorLink struct{ l *replicationLink }

// Request implements failover.Link.
func (h survivorLink) Request(s *failover.Message, merge bool) (answer failover.Message, ok bool) {
	p, w, request, waits := h.l.from, h.l.from.w, *s, true
	if h.l.broken || p.dead {
		return answer, false
	}
	over := func() {
		if waits {
			waits = false
			p.promotion.resume()
		}
	}
	late := false
	needs := func() *replica {
		dead := h.l.to.replicas[w.control.processes[request.Failed]]
		if dead.busy() {
			dead.frozen, late = true, true
		}
		return dead
	}
	h.l.query(needs, func(r *replica) func() {
		a, agrees := failover.Message{}, false
		if late {
			w.Stats.LateSurvivors++
		}
		if dead := needs(); dead != nil {
			a, agrees = failover.Respond(r.standby, dead, &request, merge)
			if agrees && merge {
				w.trace("node %d is a surviving replica of incarnation %d for node %d, up to %d",
					r.at.number, request.Failed, p.number, dead.position)
				r.parts = append(r.parts, dead)
			}
		}
		return func() {
			answer, ok = a, agrees
			p.run(over)
		}
	})
	p.after(shareTimeout, func() {
		if waits && h.l.pendingQueries > 0 {
			w.Stats.TooSlow++
		}
		over()
	})
	w.onShareRequest(p)
	if !p.promotion.yield(struct{}{}) {
		return failover.Message{}, false
	}
	return answer, ok
}

// Close implements failover.Link.
func (h survivorLink) Close() { h.l.broken = true }

// checkSurvivors checks that each surviving replica in the catalog holds its shard, either in its replica of the
// primary or in that of a process that the primary succeeded. A lagging replica is checked once it has caught up.
func (w *World) checkSurvivors() {
	d := &w.control.topo
	for i, a := range d.Assignments {
		for _, h := range a.SurvivingReplicas {
			at := w.control.processes[h]
			if at == nil || at.dead {
				continue
			}
			in := func(of topology.IncarnationID) bool {
				r := at.replicas[w.control.processes[of]]
				return r != nil && !r.ended && (r.busy() || a.Matches(r.standby.Retained(i)))
			}
			if !in(d.Member(a.Primary).IncarnationID) && !slices.ContainsFunc(d.PreviousIncarnations,
				func(f topology.PreviousIncarnation) bool { return f.Member == a.Primary && in(f.IncarnationID) }) {
				w.fail("node %d is listed as a surviving replica of shard %d but does not hold it", at.number, i)
			}
		}
	}
}
