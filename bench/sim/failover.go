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

// In whole worlds heirs and holders run the product's package takeover. That waits for the holders' answers, so it runs as a
// coroutine. Meanwhile the heir serves, may fail, and follows no further directory.

// shareFor is how long an heir waits for a holder's answer.
const shareTimeout = 1000

// heir is a process while it takes over from others.
type promotion struct {
	yield    func(struct{}) bool // waits; false: the process has ended
	resume   func()              // nil: the process takes nothing over just now
	stop     func()
	deferred []*topology.Topology // that have come meanwhile
}

// takeOverAll takes what a new directory hands to a process, takes over from the processes that it names, and then goes on with then.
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

// abdicate is what a process does that hears of its own takeover, as gateway.Follow does: it ends its links, and closes its shards, which its log says.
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

// freeCopies frees the copies of processes that have ended, unless the product keeps them.
func (p *process) freeReplicas() {
	d := p.env.Topology.Load()
	for of, was := range p.w.control.processes { // the order has no effect
		if r := p.replicas[was]; r != nil && !r.ended && d.IncarnationEnded(of) && !failover.Needed(d, of) && !failover.HoldsOutcomes(d, of) {
			r.end().Close()
		}
	}
}

// inherit ends the copy that an heir has of a process's log. The log ends there for good. It returns nil if there is no copy, as an
// earlier process of the heir's node has taken it over.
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
		w.fail("node %d cannot take over from process %d: %v", p.number, of, err)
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
	if !p.superseded { // else its own heir tells where the logs end
		r.finalizeLog()
	}
	return all
}

// cut notes that the log ends where this copy does, and so do those that the copy has a part of.
func (r *replica) finalizeLog() {
	was, w := r.primary, r.primary.w
	w.trace("node %d has the log of node %d up to %d of %d", r.at.number, was.number, r.position, was.last())
	if r.position < was.written {
		w.fail("node %d takes over the log of %d up to %d, which was safe up to %d", r.at.number, was.number, r.position, was.written)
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

// promiser returns the first process that has prepared a saga, and was taken over in a whole world; nil: there is none.
func (w *World) firstPreparer(id changelog.Saga) *process {
	for n := topology.IncarnationID(1); n <= w.control.topo.LastIncarnationID; n++ {
		if p := w.control.processes[n]; p != nil && p.logEnd != nil && p.preparedAt[id] != 0 {
			return p
		}
	}
	return nil
}

// backdate is for a call that has just run on a shard. If that was taken over meanwhile, as its process stood still, the call has seen the shard
// as it was then. So that is its moment, if it had begun by then, or the process was frozen.
func (s *shardNode) backdate(o *op) {
	w := s.p.w
	if !s.p.superseded {
		return
	}
	at := slices.IndexFunc(w.history, func(m *historyEntry) bool { return m.shard == s.index && m.epoch > s.engine.Epoch() })
	if was := slices.Index(w.history, o.point); at >= 0 && at < was && (o.began <= w.history[at].opened || s.p.thawed != 0) {
		if o.began > w.history[at].opened {
			w.Stats.Stale++
		}
		w.history = slices.Insert(slices.Delete(w.history, was, was+1), at, o.point)
	}
}

// Freeze implements takeover.Copy.
func (r *replica) Freeze() bool {
	r.frozen = true
	return !r.ended
}

// With implements takeover.Copy.
func (r *replica) WithLog(f func(failover.Log)) {
	if r.drain(); !r.ended {
		f(r)
	}
}

// End implements takeover.Copy.
func (r *replica) Finish() (*replay.State, error) { return r.end(), nil }

// Standby implements takeover.Log.
func (r *replica) Standby() *standby.Standby { return r.standby }

// Position implements takeover.Log.
func (r *replica) Position() uint64 { return r.position }

// After implements takeover.Log.
func (r *replica) After(position uint64) []byte {
	if position > r.position || r.position-position > uint64(len(r.tail)) {
		return nil
	}
	return slices.Clone(r.tail[len(r.tail)-int(r.position-position):])
}

// Append implements takeover.Log.
func (r *replica) Append(records []byte) {
	r.at.w.Stats.Extended++
	frame := append(standby.AppendRecordsHeader(nil, r.position+uint64(len(records))), records...)
	r.receive(frame)
	r.apply(frame)
}

// holder is a link as a takeover.Link.
type survivorLink struct{ l *replicationLink }

// Ask implements takeover.Link.
func (h survivorLink) Request(s *failover.Message, inherits bool) (answer failover.Message, ok bool) {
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
		dead := h.l.to.replicas[w.control.processes[request.Of]]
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
			a, agrees = failover.Respond(r.standby, dead, &request, inherits)
			if agrees && inherits {
				w.trace("node %d holds process %d for node %d, up to %d", r.at.number, request.Of, p.number, dead.position)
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

// End implements takeover.Link.
func (h survivorLink) Close() { h.l.broken = true }

// checkHolders checks that each holder which the catalog names has the shard: in its copy of the owner, or of a process that the owner
// answers for. A copy that is behind is looked at once it has carried out all.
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
			if !in(d.Member(a.Primary).IncarnationID) && !slices.ContainsFunc(d.PreviousIncarnations, func(f topology.PreviousIncarnation) bool { return f.Member == a.Primary && in(f.IncarnationID) }) {
				w.fail("node %d counts as a holder of shard %d, and does not have it", at.number, i)
			}
		}
	}
}
