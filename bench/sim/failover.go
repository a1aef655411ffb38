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

// With the real catalog, promoted nodes and surviving replicas run the production failover package. A promotion blocks
// while it waits for the surviving replicas, so it runs as a coroutine. Meanwhile the promoted node keeps serving and
// may itself fail, but it defers newer topologies.

// shareTimeout is how many milliseconds a promoted node waits for a surviving replica to respond.
const shareTimeout = 1000

// promotion is the coroutine state of a process while it is being promoted.
type promotion struct {
	yield    func(struct{}) bool // suspends the coroutine; returns false if the process has exited
	resume   func()              // nil unless a promotion is in progress
	stop     func()
	deferred []*topology.Topology // topologies that arrived during the promotion
}

// promoteAll performs the switchovers and failovers that a new topology assigns to the process. It calls done when they
// are complete.
func (p *process) promoteAll(before, topo *topology.Topology, done func()) {
	promo := &p.promotion
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		if promo.yield = yield; p.w.opts.RealCatalog {
			p.applySwitchovers(before, topo)
		}
		for _, prev := range topo.PreviousIncarnations {
			if prev.Member == p.number && prev.SourceIncarnation != 0 && !p.dead {
				p.recoveredState(prev.SourceIncarnation)
			}
		}
	})
	promo.stop, promo.resume = stop, func() {
		if _, suspended := next(); suspended {
			return
		}
		deferred := promo.deferred
		*promo = promotion{}
		done()
		p.freeReplicas()
		for _, topo := range deferred {
			p.applyTopology(topo)
		}
	}
	promo.resume()
}

// stepDown does what a production node does when it learns that it has been failed over: it closes its replication
// links and then its shards. Closing a shard is logged.
func (p *process) stepDown() {
	p.w.Stats.SteppedDown++
	for _, rs := range p.senders {
		rs.broken = true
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
	topo := p.env.Topology.Load()
	for id, primary := range p.w.control.processes { // Iteration order does not matter.
		if r := p.replicas[primary]; r != nil && !r.ended && topo.IncarnationEnded(id) &&
			!failover.MustKeepReplica(topo, id) && !failover.ShouldKeepForOutcomes(topo, id) {
			r.end().Close()
		}
	}
}

// promoteFrom finishes p's replica of the failed incarnation id and returns the resulting state. This permanently fixes
// the end of the failed process's log. It returns nil if p has no such replica, which means that an earlier process on
// this node already performed the failover.
func (p *process) promoteFrom(id topology.IncarnationID) *replay.State {
	w, links := p.w, failover.Links{}
	r := p.replicas[w.control.processes[id]]
	if r == nil || !r.Freeze() {
		return nil
	}
	for _, rs := range p.senders {
		links[rs.ref.IncarnationID] = survivorLink{rs.replicationLink}
	}
	var used []*replica
	replicaOf := func(id topology.IncarnationID) failover.Replica {
		c := p.replicas[w.control.processes[id]]
		if c == nil || c == r || c.ended {
			return nil
		}
		used = append(used, c)
		return awaitedReplica{c}
	}
	state, err := failover.Promote(p.env.Topology.Load(), id, awaitedReplica{r}, replicaOf, links)
	if err != nil && !p.dead {
		w.fail("node %d cannot be promoted in place of incarnation %d: %v", p.number, id, err)
	}
	if p.dead {
		state.Close()
		return nil
	}
	w.Stats.Held += len(r.merged)
	for _, c := range used {
		if c.ended {
			w.Stats.Unshared++
			r.merged = append(r.merged, c)
		}
	}
	if !p.superseded { // If p has itself been superseded, its successor determines where the logs end.
		r.finalizeLog()
	}
	return state
}

// finalizeLog records that the primary's log ends where this replica ends. It does the same for the logs that were
// merged into the replica.
func (r *replica) finalizeLog() {
	primary, w := r.primary, r.primary.w
	w.trace("node %d holds the log of node %d up to %d of %d",
		r.host.number, primary.number, r.position, primary.last())
	if r.position < primary.written {
		w.fail("node %d is promoted with the log of node %d up to %d, but it was committed up to %d",
			r.host.number, primary.number, r.position, primary.written)
	}
	primary.logEnd = new(r.position)
	primary.discardHistoryAfter(r.position)
	for _, c := range primary.lateCommits {
		if c.position <= r.position {
			w.noteCommit(c.saga, c.attempt)
		}
	}
	for _, part := range r.merged {
		part.finalizeLog()
	}
}

// firstPreparer returns the earliest failed-over process that prepared the saga, or nil if there is none. It always
// returns nil without the real catalog.
func (w *World) firstPreparer(id changelog.Saga) *process {
	for n := topology.IncarnationID(1); n <= w.control.topo.LastIncarnationID; n++ {
		if p := w.control.processes[n]; p != nil && p.logEnd != nil && p.preparedAt[id] != 0 {
			return p
		}
	}
	return nil
}

// backdate corrects the linearization point of a call that has just run on the shard. If the shard was failed over
// while its process was paused, the call saw the data from before the failover. backdate moves the call to just before
// the shard reopened on its new primary. It does so only if the call had already started by then, or if the process was
// frozen.
func (s *simShard) backdate(o *op) {
	w := s.p.w
	if !s.p.superseded {
		return
	}
	openIndex := slices.IndexFunc(w.history, func(entry *historyEntry) bool {
		return entry.shard == s.index && entry.epoch > s.engine.Epoch()
	})
	if index := slices.Index(w.history, o.point); openIndex >= 0 && openIndex < index &&
		(o.began <= w.history[openIndex].openedAt || s.p.thawedAt != 0) {
		if o.began > w.history[openIndex].openedAt {
			w.Stats.Stale++
		}
		w.history = slices.Insert(slices.Delete(w.history, index, index+1), openIndex, o.point)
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
	r.host.w.Stats.Extended++
	frame := append(standby.AppendRecordsHeader(nil, r.position+uint64(len(records))), records...)
	r.receive(frame)
	r.apply(frame)
}

// survivorLink adapts a replicationLink to failover.Link.
type survivorLink struct{ l *replicationLink }

// Request implements failover.Link.
func (link survivorLink) Request(req *failover.Message, merge bool) (resp failover.Message, ok bool) {
	p, w, request, waiting := link.l.from, link.l.from.w, *req, true
	if link.l.broken || p.dead {
		return resp, false
	}
	finish := func() {
		if waiting {
			waiting = false
			p.promotion.resume()
		}
	}
	late := false
	failedReplica := func() *replica {
		failed := link.l.to.replicas[w.control.processes[request.Failed]]
		if failed.busy() {
			failed.frozen, late = true, true
		}
		return failed
	}
	link.l.query(failedReplica, func(r *replica) func() {
		msg, accepted := failover.Message{}, false
		if late {
			w.Stats.LateSurvivors++
		}
		if failed := failedReplica(); failed != nil {
			msg, accepted = failover.Respond(r.standby, failed, &request, merge)
			if accepted && merge {
				w.trace("node %d is a surviving replica of incarnation %d for node %d, up to %d",
					r.host.number, request.Failed, p.number, failed.position)
				r.merged = append(r.merged, failed)
			}
		}
		return func() {
			resp, ok = msg, accepted
			p.run(finish)
		}
	})
	p.after(shareTimeout, func() {
		if waiting && link.l.pendingQueries > 0 {
			w.Stats.TooSlow++
		}
		finish()
	})
	w.onShareRequest(p)
	if !p.promotion.yield(struct{}{}) {
		return failover.Message{}, false
	}
	return resp, ok
}

// Close implements failover.Link.
func (link survivorLink) Close() { link.l.broken = true }

// checkSurvivors checks that each surviving replica listed in the catalog really holds its shard. The data may be in
// its replica of the current primary, or in its replica of one of the primary's predecessors. A lagging replica is
// checked once it has caught up.
func (w *World) checkSurvivors() {
	topo := &w.control.topo
	for i, a := range topo.Assignments {
		for _, survivorID := range a.SurvivingReplicas {
			survivor := w.control.processes[survivorID]
			if survivor == nil || survivor.dead {
				continue
			}
			holdsShard := func(id topology.IncarnationID) bool {
				r := survivor.replicas[w.control.processes[id]]
				return r != nil && !r.ended && (r.busy() || a.Matches(r.standby.StoredShard(i)))
			}
			if !holdsShard(topo.Member(a.Primary).IncarnationID) && !slices.ContainsFunc(topo.PreviousIncarnations,
				func(prev topology.PreviousIncarnation) bool {
					return prev.Member == a.Primary && holdsShard(prev.IncarnationID)
				}) {
				w.fail("node %d is listed as a surviving replica of shard %d but does not hold it", survivor.number, i)
			}
		}
	}
}
