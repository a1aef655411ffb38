package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// link is a connection from the owner of a log to a partner. What it brings comes in its order, or not at all.
type replicationLink struct {
	from, to          *process
	outbound, inbound pipe
	broken            bool
	begin             uint64   // the position from which on it brings the log
	replica           *replica // nil: nothing has come yet
	unacked           int      // frames
	pendingQueries    int      // that the partner has acknowledged, and not answered
	since             int64    // of when they are without a sign of the partner
	acknowledged      func(position uint64)
}

// pipe is one direction of a link.
type pipe struct {
	l        *replicationLink
	from, to *process
	queue    []func()
}

// replica is what a process has of another one's log.
type replica struct {
	primary, at *process
	standby     *standby.Standby
	position    uint64
	tail        []byte     // all records up to there that it has got
	parts       []*replica // of processes that its owner has taken over, which have become a part of it
	frozen      bool       // its owner was taken over
	ended       bool
	applyQueue
}

const (
	// breaks is how often a link breaks at a frame, as a part of how often messages are dropped.
	linkBreakRate = 0.05
	// lostAtCrash is how often the rest is lost of what a process has sent before it crashed, at each frame.
	crashLossRate = 0.3
)

func newReplicationLink(from, to *process) *replicationLink {
	l := &replicationLink{from: from, to: to}
	l.outbound, l.inbound = pipe{l: l, from: from, to: to}, pipe{l: l, from: to, to: from}
	return l
}

// put runs f at the other end, after all that was put before.
func (p *pipe) send(f func()) {
	if p.queue = append(p.queue, f); len(p.queue) > 1 {
		return
	}
	w := p.from.w
	ms := w.delay()
	if w.chance(w.o.Faults.Slow) {
		ms = w.rng.Int64N(maxSlowDelay)
	}
	w.after(ms, p.deliver)
}

func (p *pipe) deliver() {
	w := p.from.w
	switch {
	case !p.to.dead && w.chance(linkBreakRate*w.o.Faults.Drop):
		w.Stats.BrokenLinks++
		p.l.broken = true
	case p.to.dead, p.from.dead && w.rng.Float64() < crashLossRate:
		p.l.broken = true
	}
	switch {
	case p.l.broken:
	case w.net.isCut(p.from.number, p.to.number), w.now < p.to.node.pausedUntil, p == &p.l.outbound && p.l.backpressured():
		w.after(w.between(20, 200), p.deliver)
	default:
		p.queue[0]()
		if p.queue = p.queue[1:]; len(p.queue) > 0 {
			w.after(w.rng.Int64N(2), p.deliver)
		}
	}
}

// choked tells whether the partner does not read the link, as it has too much to carry out.
func (l *replicationLink) backpressured() bool { return l.replica != nil && l.replica.paused }

// silent tells whether the link is of no use any more.
func (l *replicationLink) unresponsive() bool {
	if n := l.from.node; n.replaced { // the product does not count its own pause; here that would cost the copy as the node fails
		l.since = max(l.since, min(n.pausedUntil, n.w.now))
	}
	return l.broken || l.to.dead || l.unacked > 0 && l.from.w.now-l.since > maxSilence
}

// exchange has the partner do something with its copy, and runs at the owner what that returns.
func (l *replicationLink) roundTrip(f func(r *replica) func()) {
	if l.unacked++; l.unacked == 1 {
		l.since = l.from.w.now
	}
	l.outbound.send(func() {
		if !l.open() {
			l.broken = true
			return
		}
		answer := f(l.replica)
		l.inbound.send(func() {
			l.unacked, l.since = l.unacked-1, l.from.w.now
			answer()
		})
	})
}

// open begins the partner's copy anew, if nothing has come yet, and tells whether the partner takes more.
func (l *replicationLink) open() bool {
	before := l.to.replicas[l.from]
	if l.replica != nil || before != nil && before.frozen {
		return l.replica == before && !before.frozen
	}
	if switchoverPending(l.to, l.from) { // the product's link would go on with the copy
		return false
	}
	if before != nil {
		before.end().Close()
	}
	l.replica = &replica{primary: l.from, at: l.to, standby: standby.New(shard.Makers(), l.to.formerData(l.to.w)), position: l.begin}
	l.to.replicas[l.from] = l.replica
	return true
}

// send sends a frame of package standby.
func (l *replicationLink) send(frame []byte) {
	l.roundTrip(func(r *replica) func() {
		r.receive(frame)
		r.enqueue(applyItem{size: len(frame), do: func() { r.apply(frame) }})
		position := r.position
		return func() { l.acknowledged(position) }
	})
}

// take notes how far a frame brings the log.
func (r *replica) receive(frame []byte) {
	if records, end := standby.ParseRecords(frame); end != 0 {
		if begin := end - uint64(len(records)); begin != r.position {
			r.at.w.fail("node %d has the log of %d up to %d, and gets it from %d", r.at.number, r.primary.number, r.position, begin)
		}
		r.position, r.tail = end, append(r.tail, records...)
	}
}

// apply carries out a frame.
func (r *replica) apply(frame []byte) {
	if err := r.standby.Apply(frame); err != nil {
		r.at.w.fail("node %d, copy of %d: %v", r.at.number, r.primary.number, err)
	}
}

// question is exchange for what the partner does once it has carried out all frames before, and those of the copy that needs returns, if that is not nil.
func (l *replicationLink) query(needs func() *replica, f func(r *replica) func()) {
	l.roundTrip(func(r *replica) func() {
		var answer func()
		late := false
		r.enqueue(applyItem{size: 1, dependsOn: needs, do: func() {
			if answer = f(r); late {
				r.at.w.Stats.LateResponses++
				l.inbound.send(func() {
					l.pendingQueries--
					answer()
				})
			}
		}})
		if late = answer == nil; late {
			return func() { l.pendingQueries++ }
		}
		return answer
	})
}

// ask asks which shards the partner has, with their epochs, and which are arriving there.
func (l *replicationLink) queryShards(then func(has map[int]uint64, arriving []int)) {
	l.query(nil, func(r *replica) func() {
		has, arriving := r.standby.Epochs(), r.standby.Arriving()
		return func() { then(has, arriving) }
	})
}

// end ends the copy that a process has, and returns what it has come to.
func (r *replica) end() *replay.State {
	r.drain()
	r.frozen, r.ended = true, true
	all, err := r.standby.Finish()
	if err != nil || r.standby.Diverged.Load() {
		r.at.w.fail("a copy at node %d is not what its owner has: %v", r.at.number, err)
		return &replay.State{}
	}
	return all
}

// promoted checks a takeover that the catalog has just carried out: only a copy that was in sync takes over, and only from a process
// that cannot serve.
func (w *World) checkFailover(before *topology.Topology, e *catalog.Entry) {
	s := w.control.catalog.state
	dead, successor := before.Member(s.ByID(string(e.GetFailover().GetDead().GetId())).Number), s.ByID(string(e.GetFailover().GetCandidate().GetId()))
	was := w.control.processes[dead.IncarnationID]
	if !dead.HasInSyncReplica(&successor.Member) {
		w.fail("node %d takes over from %d, and has no copy in sync", successor.Number, dead.Number)
	}
	if was == nil {
		return // it has ended before it knew that it was a member
	}
	w.onPromotion(was, w.control.processes[successor.IncarnationID])
	if !was.dead && was.node.replaced {
		w.Stats.Outlived++
	}
	if was.superseded = true; !was.dead && was.thawed == 0 && was.lease.Valid(was.node.monotonic()) {
		w.fail("node %d is taken over, and has a lease", dead.Number)
	}
}

// checkCopies checks the invariant on which all hangs: each copy that the catalog counts has the log as far as it was ever safe.
func (w *World) checkInSyncReplicas() {
	d := &w.control.topo
	for _, m := range d.Members {
		for _, c := range m.InSync {
			primary, at := w.control.processes[m.IncarnationID], w.control.processes[c.IncarnationID]
			if c.Member == 0 || at.dead {
				continue
			}
			if r := at.replicas[primary]; r == nil || r.position < primary.written {
				w.fail("node %d counts as a copy of %d, whose log was safe up to %d, and has %+v", c.Member, m.Number, primary.written, r)
			}
		}
	}
	w.checkSurvivors()
}

// protected tells whether all shards are in a copy that the catalog counts and nobody is about to drop, so that any one node may fail, or with three copies any two.
func (w *World) fullyReplicated() bool {
	d := &w.control.topo
	for _, m := range d.Members {
		p := w.nodes[m.Number].p
		if p == nil || p.incarnation != m.Incarnation || p.stoppingSince != 0 || m.Restarting || p.switchover != nil || !hasPlacedReplicas(d, &m) ||
			slices.ContainsFunc(p.senders, func(o *replicaSender) bool { return o.gatesOutput && (!o.inSync || o.unresponsive()) }) {
			return false
		}
	}
	return !slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool {
		return a.UnderReplicated && a.PromotedFrom != 0 || a.PreferredPrimary != 0
	})
}
