package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// replicationLink is a connection from a primary to a replica. It delivers messages in order or not at all.
type replicationLink struct {
	from, to          *process
	outbound, inbound pipe
	broken            bool
	begin             uint64   // the log position at which the link starts
	replica           *replica // nil until the first message arrives
	unacked           int      // frames that the replica has not acknowledged
	pendingQueries    int      // queries that the replica has acknowledged but not yet responded to
	since             int64    // start of the current wait for the replica
	acknowledged      func(position uint64)
}

// pipe is one direction of a replicationLink.
type pipe struct {
	l        *replicationLink
	from, to *process
	queue    []func()
}

// replica is the copy of the primary's log and shards that the host process maintains.
type replica struct {
	primary, host *process
	standby       *standby.Standby
	position      uint64
	tail          []byte     // all records received, up to position
	merged        []*replica // replicas of the primary's predecessors that were merged into this replica
	frozen        bool       // Its primary has been failed over.
	ended         bool
	applyQueue
}

const (
	// linkBreakRate is the per-frame probability that a link breaks, as a fraction of Faults.Drop.
	linkBreakRate = 0.05
	// crashLossRate is the per-frame probability that an in-flight frame from a crashed process is lost, along with all
	// later frames.
	crashLossRate = 0.3
)

func newReplicationLink(from, to *process) *replicationLink {
	l := &replicationLink{from: from, to: to}
	l.outbound, l.inbound = pipe{l: l, from: from, to: to}, pipe{l: l, from: to, to: from}
	return l
}

// send runs f at the other end, after everything that was sent before it.
func (p *pipe) send(f func()) {
	if p.queue = append(p.queue, f); len(p.queue) > 1 {
		return
	}
	w := p.from.w
	ms := w.delay()
	if w.chance(w.opts.Faults.Slow) {
		ms = w.rng.Int64N(maxSlowDelay)
	}
	w.after(ms, p.deliver)
}

func (p *pipe) deliver() {
	w := p.from.w
	switch {
	case !p.to.dead && w.chance(linkBreakRate*w.opts.Faults.Drop):
		w.Stats.BrokenLinks++
		p.l.broken = true
	case p.to.dead, p.from.dead && w.rng.Float64() < crashLossRate:
		p.l.broken = true
	}
	switch {
	case p.l.broken:
	case w.net.isCut(p.from.number, p.to.number), w.now < p.to.node.pausedUntil,
		p == &p.l.outbound && p.l.backpressured():
		w.after(w.between(20, 200), p.deliver)
	default:
		p.queue[0]()
		if p.queue = p.queue[1:]; len(p.queue) > 0 {
			w.after(w.rng.Int64N(2), p.deliver)
		}
	}
}

// backpressured reports whether the replica has stopped reading the link because its apply queue is too long.
func (l *replicationLink) backpressured() bool { return l.replica != nil && l.replica.paused }

// unresponsive reports whether the link is broken or the replica has stopped acknowledging.
func (l *replicationLink) unresponsive() bool {
	// Exclude the primary's own pause from the timeout, as production does. Otherwise a replaced process would drop its
	// replica at the moment when the replica is needed for the failover.
	if n := l.from.node; n.replaced {
		l.since = max(l.since, min(n.pausedUntil, n.w.now))
	}
	return l.broken || l.to.dead || l.unacked > 0 && l.from.w.now-l.since > ackTimeout
}

// roundTrip runs f on the replica. f returns a response handler, which then runs on the primary.
func (l *replicationLink) roundTrip(f func(r *replica) func()) {
	if l.unacked++; l.unacked == 1 {
		l.since = l.from.w.now
	}
	l.outbound.send(func() {
		if !l.open() {
			l.broken = true
			return
		}
		onResponse := f(l.replica)
		l.inbound.send(func() {
			l.unacked, l.since = l.unacked-1, l.from.w.now
			onResponse()
		})
	})
}

// open creates a fresh replica when the first message arrives. It reports whether the replica accepts messages.
func (l *replicationLink) open() bool {
	existing := l.to.replicas[l.from]
	if l.replica != nil || existing != nil && existing.frozen {
		return l.replica == existing && !existing.frozen
	}
	if switchoverPending(l.to, l.from) { // In production, the link would resume with the existing replica.
		return false
	}
	if existing != nil {
		existing.end().Close()
	}
	l.replica = &replica{
		primary: l.from, host: l.to, standby: standby.New(shard.Makers(), l.to.handedOverData(l.to.w)),
		position: l.begin,
	}
	l.to.replicas[l.from] = l.replica
	return true
}

// send sends a frame in the format of package standby.
func (l *replicationLink) send(frame []byte) {
	l.roundTrip(func(r *replica) func() {
		r.receive(frame)
		r.enqueue(applyItem{size: len(frame), do: func() { r.apply(frame) }})
		position := r.position
		return func() { l.acknowledged(position) }
	})
}

// receive checks that a frame continues the log and advances the replica's position.
func (r *replica) receive(frame []byte) {
	if records, end := standby.ParseRecords(frame); end != 0 {
		if begin := end - uint64(len(records)); begin != r.position {
			r.host.w.fail("node %d holds the log of node %d up to %d, but receives it from %d",
				r.host.number, r.primary.number, r.position, begin)
		}
		r.position, r.tail = end, append(r.tail, records...)
	}
}

// apply applies a frame to the standby.
func (r *replica) apply(frame []byte) {
	if err := r.standby.Apply(frame); err != nil {
		r.host.w.fail("node %d, replica of node %d: %v", r.host.number, r.primary.number, err)
	}
}

// query runs f on the replica after all earlier frames have been applied, and then runs f's result on the primary. If
// dependsOn is not nil, it returns another replica that must also catch up before f runs.
func (l *replicationLink) query(dependsOn func() *replica, f func(r *replica) func()) {
	l.roundTrip(func(r *replica) func() {
		var onResponse func()
		late := false
		r.enqueue(applyItem{size: 1, dependsOn: dependsOn, do: func() {
			if onResponse = f(r); late {
				r.host.w.Stats.LateResponses++
				l.inbound.send(func() {
					l.pendingQueries--
					onResponse()
				})
			}
		}})
		if late = onResponse == nil; late {
			return func() { l.pendingQueries++ }
		}
		return onResponse
	})
}

// queryShards asks the replica which shards it holds, at which epochs, and which shards are still arriving.
func (l *replicationLink) queryShards(onResponse func(epochs map[int]uint64, arriving []int)) {
	l.query(nil, func(r *replica) func() {
		epochs, arriving := r.standby.Epochs(), r.standby.Arriving()
		return func() { onResponse(epochs, arriving) }
	})
}

// end finishes the replica and returns its final state.
func (r *replica) end() *replay.State {
	r.drain()
	r.frozen, r.ended = true, true
	state, err := r.standby.Finish()
	if err != nil || r.standby.Diverged.Load() {
		r.host.w.fail("a replica on node %d has diverged from its primary: %v", r.host.number, err)
		return &replay.State{}
	}
	return state
}

// checkFailover checks a failover that the catalog has just applied. Only an in-sync replica may be promoted, and only
// if the failed process can no longer serve.
func (w *World) checkFailover(before *topology.Topology, e *catalog.Entry) {
	s := w.control.catalog.state
	dead, successor := before.Member(s.ByID(string(e.GetFailover().GetDead().GetId())).Number),
		s.ByID(string(e.GetFailover().GetCandidate().GetId()))
	failed := w.control.processes[dead.IncarnationID]
	if !dead.HasInSyncReplica(&successor.Member) {
		w.fail("node %d is promoted in place of node %d but is not an in-sync replica", successor.Number, dead.Number)
	}
	if failed == nil {
		return // The process exited before it learned that it had joined.
	}
	w.onPromotion(failed, w.control.processes[successor.IncarnationID])
	if !failed.dead && failed.node.replaced {
		w.Stats.Outlived++
	}
	if failed.superseded = true; !failed.dead && failed.thawedAt == 0 && failed.lease.Valid(failed.node.monotonic()) {
		w.fail("node %d was failed over while it held a lease", dead.Number)
	}
}

// checkInSyncReplicas checks the central invariant of replication: every in-sync replica holds the log up to the
// highest position that was ever committed.
func (w *World) checkInSyncReplicas() {
	topo := &w.control.topo
	for _, m := range topo.Members {
		for _, ref := range m.InSync {
			primary, host := w.control.processes[m.IncarnationID], w.control.processes[ref.IncarnationID]
			if ref.Member == 0 || host.dead {
				continue
			}
			if r := host.replicas[primary]; r == nil || r.position < primary.written {
				w.fail("node %d is an in-sync replica of node %d, whose log was committed up to %d, but it holds %+v",
					ref.Member, m.Number, primary.written, r)
			}
		}
	}
	w.checkSurvivors()
}

// fullyReplicated reports whether every shard has all of its in-sync replicas and none of them is about to be removed.
// Any one node may then fail, or any two with a replication factor of 3.
func (w *World) fullyReplicated() bool {
	topo := &w.control.topo
	for _, m := range topo.Members {
		p := w.nodes[m.Number].p
		if p == nil || p.incarnation != m.Incarnation || p.stoppingSince != 0 || m.Restarting || p.switchover != nil ||
			!hasPlacedReplicas(topo, &m) ||
			slices.ContainsFunc(p.senders, func(rs *replicaSender) bool {
				return rs.gatesOutput && (!rs.inSync || rs.unresponsive())
			}) {
			return false
		}
	}
	return !slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
		return a.UnderReplicated && a.PromotedFrom != 0 || a.PreferredPrimary != 0
	})
}
