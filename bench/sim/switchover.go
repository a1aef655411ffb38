package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// In whole worlds a planned stop has the product's entries and controller, its seals, and its standbys, out of which shards are handed over and
// which go on with what a node has given away. The steps between these follow gateway/rest.go and partner/give.go. The next process has no disk,
// so it is filled before it gets its shards back. For the same reason no other node crashes meanwhile: lent shards have no copy.

const (
	// restPatience is how long a node tries to lend its shards.
	restartTimeout = 10000
	// replaceAfter is for how many seconds a node that rests is waited for: some come later.
	replaceAfter = "2"
	// mishaps is how often something befalls one of the two nodes of an exchange, within mishapMost milliseconds.
	switchoverFaultRate, maxSwitchoverFaultDelay = 0.2, 150
)

// lending is a process's part in planned stops.
type switchoverState struct {
	stoppingSince int64                // 0: it is not to end
	nextProposal  int64                // when it may propose that again
	faultInjected bool                 // something has befallen an exchange of its own
	switchover    *switchover          // nil: no exchange is under way
	received      map[int]replay.Shard // that it was handed, until they open
	handedOver    map[int]replay.Shard // what it had of shards that it has handed over
}

// gift is an exchange of roles, at the process that gives.
type switchover struct {
	to             *replicaSender
	shards         []topology.StoredShard
	temporary      bool
	step           int
	until          int64  // when the step is given up, or repeated
	commitPosition uint64 // the position up to which the log must be safe
	decidedEpoch   uint64 // the catalog's epoch at which the outcome is certain, 0: not known
}

// The steps of a gift.
const (
	sealing = iota
	querying
	agreed
	proposing
	cancelling // after a refusal
)

// beginRest tells a node to end.
func (w *World) beginGracefulRestart() {
	if n := w.randomNode(); n.mayFail() {
		w.trace("node %d is to rest", n.number)
		n.p.stoppingSince = w.now
	}
}

// tendRest is the tick of a process's planned stop, and of its exchange.
func (p *process) tickGracefulRestart() {
	w, c, d := p.w, p.w.control.catalog, p.env.Topology.Load()
	own, over := shardsHeldFor(d, 0), w.now-p.stoppingSince > restartTimeout
	switch {
	case p.promotion.resume != nil:
	case p.switchover != nil:
		p.switchover.tick(p)
	case p.stoppingSince == 0:
		p.switchBack()
	case over && !d.LocalMember().Restarting:
		p.stoppingSince = 0
	case over || !d.LocalMember().Restarting:
		if w.now >= p.nextProposal {
			p.nextProposal = w.now + reproposeAfter
			c.propose(p, catalog.NewGracefulRestart(c.memberSeenBy(p, p.number), over, p.clock()), nil)
		}
	case c.leader.p == p && w.o.Nodes > 2:
	case len(own) > 0:
		if i := slices.IndexFunc(p.senders, func(o *replicaSender) bool { return o.inSync && d.Member(o.at.Member).AcceptsShards() }); i >= 0 {
			p.senders[i].startSwitchover(own, true)
		}
	case p.mayStop() && w.faultsStopped:
		p.node.crash(w.delay())
	case p.mayStop():
		p.node.crash(w.between(50, 2*maxDowntime))
	}
}

// spare tells whether a process may end, as copies have all that it has which nobody is about to drop, or to call down.
func (p *process) mayStop() bool {
	return p.w.control.topo.CanFailOver(p.number) && !slices.ContainsFunc(p.senders, func(o *replicaSender) bool {
		return o.gatesOutput && (!o.inSync || o.unresponsive() || !o.to.reachesQuorum() || !o.to.lease.Valid(o.to.node.monotonic()+catalog.LeaseDuration/2))
	})
}

// lentBy returns the shards that a member has lent to this node; 0: this node's own.
func shardsHeldFor(d *topology.Topology, preferred topology.MemberNumber) (all []topology.StoredShard) {
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PreferredPrimary == preferred {
			all = append(all, topology.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	return all
}

// tendGuests gives the log to members that have lent shards to a process, and are back, unless they are its partners.
func (p *process) updatePreferredPrimaries(wanted []topology.MemberNumber) {
	d := p.env.Topology.Load()
	for _, m := range d.Members {
		at, to := topology.Replica{Member: m.Number, IncarnationID: m.IncarnationID}, p.connTo(m.Number)
		i := slices.IndexFunc(p.senders, func(o *replicaSender) bool { return o.at == at })
		switch switchBackOnly := m.State == topology.Up && len(shardsHeldFor(d, m.Number)) > 0 && !slices.Contains(wanted, m.Number); {
		case i >= 0 && p.senders[i].switchBackOnly && !switchBackOnly:
			p.senders[i].close()
		case i < 0 && switchBackOnly && to != nil && to.to.incarnation == m.Incarnation:
			o := newReplicaSender(p, at, to.to)
			o.switchBackOnly, p.senders = true, append(p.senders, o)
		}
	}
}

// gets tells whether a partner is to have a copy of a shard: of one that is lent and bare only the lender is, and a guest of no other.
func (o *replicaSender) shouldReplicate(a *topology.Assignment) bool {
	return a.PreferredPrimary == o.at.Member || (a.PreferredPrimary == 0 || !a.UnderReplicated) && !o.switchBackOnly
}

// giveBack gives shards back to a member that has lent them, once it has copies of them.
func (p *process) switchBack() {
	d := p.env.Topology.Load()
	for _, o := range p.senders {
		held, m := shardsHeldFor(d, o.at.Member), d.Member(o.at.Member)
		if len(held) > 0 && m.IncarnationID == o.at.IncarnationID && m.State == topology.Up && (o.inSync || o.switchBackOnly) && !o.removing && hasEpochs(o.epochs, held) {
			o.startSwitchover(held, false)
			return
		}
	}
}

// has tells whether these epochs are those of the shards.
func hasEpochs(epochs map[int]uint64, shards []topology.StoredShard) bool {
	return !slices.ContainsFunc(shards, func(k topology.StoredShard) bool { return epochs[k.Shard] != k.Epoch })
}

// give begins an exchange of roles.
func (o *replicaSender) startSwitchover(shards []topology.StoredShard, temporary bool) {
	p, w := o.p, o.p.w
	w.trace("node %d is to give %v to node %d", p.number, shards, o.at.Member)
	p.switchover = &switchover{to: o, shards: shards, temporary: temporary, until: w.now + switchoverTimeout}
	p.switchover.each(p, engine.SealForHandoff.Seal)
	if p.faultInjected || !w.chance(switchoverFaultRate) {
		return
	}
	p.faultInjected = true
	w.after(w.rng.Int64N(maxSwitchoverFaultDelay), func() {
		switch victim := []*process{p, o.to}[w.rng.IntN(2)]; {
		case w.faultsStopped || p.dead || o.to.dead:
		case victim == p:
			w.Stats.SwitchoverFaults++
			p.node.crashOrPause(temporary && p.mayStop())
		default:
			w.Stats.SwitchoverFaults++
			victim.node.crashOrPause(false)
		}
	})
}

// each has the shards do something.
func (g *switchover) each(p *process, f func(*engine.Engine)) {
	for _, k := range g.shards {
		s := p.shard(k.Shard)
		s.enqueue(func() { f(s.engine) })
	}
}

// tick does the next step of the exchange.
func (g *switchover) tick(p *process) {
	w, c, d := p.w, p.w.control.catalog, p.env.Topology.Load()
	moved := func(k topology.StoredShard) bool { return d.Assignments[k.Shard].Epoch != k.Epoch }
	unsealed := func(k topology.StoredShard) bool {
		return !p.shard(k.Shard).idle() || !p.shard(k.Shard).engine.Sealed()
	}
	switch {
	case slices.ContainsFunc(g.shards, moved), g.decidedEpoch != 0 && d.Epoch >= g.decidedEpoch, g.step < proposing && (w.now > g.until || g.to.removing):
		if p.switchover = nil; g.step == cancelling {
			w.Stats.SwitchoversCancelled++
		}
		g.each(p, engine.SealForHandoff.Unseal)
	case g.step == sealing && !slices.ContainsFunc(g.shards, unsealed):
		g.step, g.commitPosition = querying, p.last()
		p.log.Flush()
		g.to.queryShards(func(epochs map[int]uint64, _ []int) {
			if hasEpochs(epochs, g.shards) {
				g.step = agreed
			}
		})
	case g.step == agreed && p.log.Committed() >= g.commitPosition:
		g.step, g.until = proposing, 0
		p.stallReplicas(maxSwitchoverStall)
		g.tick(p)
	case g.step == proposing && w.now >= g.until && g.until != 0: // the outcome is unknown, or it was refused
		g.step = cancelling
		g.to.broken = true
	case g.step == proposing && g.until == 0:
		g.until = w.now + reproposeAfter
		c.propose(p, catalog.NewSwitchover(c.memberSeenBy(p, p.number), g.to.incarnation(), g.shards, g.temporary), func(r catalog.Result) {
			switch {
			case r.Refused == catalog.Accepted:
				g.decidedEpoch, g.until = r.Epoch, w.now+forever
			case r.Refused == catalog.StaleEpoch && g.step == proposing && g.decidedEpoch == 0:
				g.until = 0 // once more
			}
		})
	case g.step == cancelling && w.now >= g.until: // after this entry a late one has no effect
		g.until = w.now + reproposeAfter
		c.propose(p, catalog.NewReplicaDrop(c.memberSeenBy(p, p.number), g.to.incarnation(), false), func(r catalog.Result) {
			if r.Refused == catalog.Accepted {
				g.decidedEpoch, g.until = r.Epoch, w.now+forever
			}
		})
	}
}

// exchanged closes the shards that a process has handed over by a new directory, and keeps their data. It takes those that it was handed out of its copies.
func (p *process) applySwitchovers(before, d *topology.Topology) {
	for i, a := range d.Assignments {
		switch {
		case !a.FromSwitchover() || before.Assignments[i].Epoch == a.Epoch:
		case a.PromotedFrom == d.LocalMember().IncarnationID && before.IsLocal(i):
			s := p.shard(i)
			s.engine.Close()
			if ks := s.engine.DetachKeyspace(); ks != nil {
				replaceShard(&p.handedOver, i, replay.Shard{Epoch: s.engine.Epoch(), KS: ks})
			}
			s.engine.EndExport(false)
			s.observeExpiry()
		case a.Primary == p.number:
			r := p.replicas[p.w.control.processes[a.PromotedFrom]]
			if r.busy() {
				if r.awaitApplied(&p.w.Stats.LateSwitchovers); p.dead {
					return
				}
			}
			if r != nil && !r.ended {
				got, err := r.standby.Detach(i)
				if err != nil {
					p.w.fail("node %d, shard %d: %v", p.number, i, err)
				}
				replaceShard(&p.received, i, got)
			}
		}
	}
}

// keep puts a shard's data in the place of what was there.
func replaceShard(in *map[int]replay.Shard, n int, s replay.Shard) {
	if *in == nil {
		*in = map[int]replay.Shard{}
	}
	if was := (*in)[n].KS; was != nil {
		was.Close()
	}
	(*in)[n] = s
}

// former is that of replay.Replay, but does not wait for the directory.
func (l *switchoverState) formerData(w *World) func(int, uint64) *keyspace.Keyspace {
	return func(n int, epoch uint64) *keyspace.Keyspace {
		was := l.handedOver[n]
		if was.KS == nil || was.Epoch != epoch {
			return nil
		}
		w.Stats.Adopted++
		delete(l.handedOver, n)
		return was.KS
	}
}

// free frees the data that nobody has taken.
func (l *switchoverState) free() {
	for _, all := range []*map[int]replay.Shard{&l.received, &l.handedOver} {
		for n := range *all { // the order has no effect
			replaceShard(all, n, replay.Shard{})
		}
	}
}

// awaits tells whether a process has been handed shards by another one, and has not followed that yet.
func switchoverPending(p, from *process) bool {
	known := p.env.Topology.Load().Assignments
	for i, a := range p.w.control.topo.Assignments {
		if a.FromSwitchover() && a.Primary == p.number && p.w.control.processes[a.PromotedFrom] == from && (known[i].Epoch < a.Epoch || p.promotion.resume != nil) {
			return true
		}
	}
	return false
}

// takeGift opens a shard with what was taken out of the copy of the process that has handed it over.
func (s *shardNode) openAfterSwitchover(assigned *topology.Assignment) bool {
	p := s.p
	got := p.received[s.index]
	if got.KS == nil || got.Epoch != assigned.Epoch-1 {
		p.w.fail("shard %d is handed over for the epoch %d, and the copy has it under %d", s.index, assigned.Epoch, got.Epoch)
		return false
	}
	if delete(p.received, s.index); assigned.PreferredPrimary != 0 {
		p.w.Stats.SwitchedOver++
	} else {
		p.w.Stats.SwitchedBack++
	}
	s.adopt(assigned, got.KS)
	return true
}
