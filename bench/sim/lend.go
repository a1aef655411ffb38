package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/replay"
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
	mishaps, mishapMost = 0.2, 150
)

// lending is a process's part in planned stops.
type switchoverState struct {
	restsSince int64                // 0: it is not to end
	askAt      int64                // when it may propose that again
	mishap     bool                 // something has befallen an exchange of its own
	switchover *switchover          // nil: no exchange is under way
	gifts      map[int]replay.Shard // that it was handed, until they open
	parted     map[int]replay.Shard // what it had of shards that it has handed over
}

// gift is an exchange of roles, at the process that gives.
type switchover struct {
	to             *replicaSender
	shards         []directory.StoredShard
	lent           bool
	step           int
	until          int64  // when the step is given up, or repeated
	commitPosition uint64 // the position up to which the log must be safe
	over           uint64 // the catalog's epoch at which the outcome is certain, 0: not known
}

// The steps of a gift.
const (
	sealing = iota
	asking
	agreed
	proposing
	recalling // after a refusal
)

// beginRest tells a node to end.
func (w *World) beginGracefulRestart() {
	if n := w.someNode(); n.mayFail() {
		w.trace("node %d is to rest", n.number)
		n.p.restsSince = w.now
	}
}

// tendRest is the tick of a process's planned stop, and of its exchange.
func (p *process) tickGracefulRestart() {
	w, c, d := p.w, p.w.arbiter.real, p.env.Topology.Load()
	own, over := lentBy(d, 0), w.now-p.restsSince > restartTimeout
	switch {
	case p.promotion.resume != nil:
	case p.switchover != nil:
		p.switchover.tick(p)
	case p.restsSince == 0:
		p.switchBack()
	case over && !d.LocalMember().Restarting:
		p.restsSince = 0
	case over || !d.LocalMember().Restarting:
		if w.now >= p.askAt {
			p.askAt = w.now + askAgain
			c.propose(p, catalog.NewGracefulRestart(c.known(p, p.number), over, p.clock()), nil)
		}
	case c.leader.p == p && w.o.Nodes > 2:
	case len(own) > 0:
		if i := slices.IndexFunc(p.partners, func(o *replicaSender) bool { return o.inSync && d.Member(o.at.Member).AcceptsShards() }); i >= 0 {
			p.partners[i].startSwitchover(own, true)
		}
	case p.mayStop() && w.calm:
		p.node.crash(w.delay())
	case p.mayStop():
		p.node.crash(w.between(50, 2*downMost))
	}
}

// spare tells whether a process may end, as copies have all that it has which nobody is about to drop, or to call down.
func (p *process) mayStop() bool {
	return p.w.arbiter.topo.CanFailOver(p.number) && !slices.ContainsFunc(p.partners, func(o *replicaSender) bool {
		return o.gates && (!o.inSync || o.silent() || !o.to.reachesQuorum() || !o.to.lease.Valid(o.to.node.monotonic()+catalog.LeaseDuration/2))
	})
}

// lentBy returns the shards that a member has lent to this node; 0: this node's own.
func lentBy(d *directory.Topology, preferred directory.MemberNumber) (all []directory.StoredShard) {
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PreferredPrimary == preferred {
			all = append(all, directory.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	return all
}

// tendGuests gives the log to members that have lent shards to a process, and are back, unless they are its partners.
func (p *process) updatePreferredPrimaries(wanted []directory.MemberNumber) {
	d := p.env.Topology.Load()
	for _, m := range d.Members {
		at, to := directory.Replica{Member: m.Number, IncarnationID: m.IncarnationID}, p.connTo(m.Number)
		i := slices.IndexFunc(p.partners, func(o *replicaSender) bool { return o.at == at })
		switch guest := m.State == directory.Up && len(lentBy(d, m.Number)) > 0 && !slices.Contains(wanted, m.Number); {
		case i >= 0 && p.partners[i].guest && !guest:
			p.partners[i].end()
		case i < 0 && guest && to != nil && to.to.incarnation == m.Incarnation:
			o := newReplicaSender(p, at, to.to)
			o.guest, p.partners = true, append(p.partners, o)
		}
	}
}

// gets tells whether a partner is to have a copy of a shard: of one that is lent and bare only the lender is, and a guest of no other.
func (o *replicaSender) gets(a *directory.Assignment) bool {
	return a.PreferredPrimary == o.at.Member || (a.PreferredPrimary == 0 || !a.UnderReplicated) && !o.guest
}

// giveBack gives shards back to a member that has lent them, once it has copies of them.
func (p *process) switchBack() {
	d := p.env.Topology.Load()
	for _, o := range p.partners {
		lent, m := lentBy(d, o.at.Member), d.Member(o.at.Member)
		if len(lent) > 0 && m.IncarnationID == o.at.IncarnationID && m.State == directory.Up && (o.inSync || o.guest) && !o.leaves && has(o.has, lent) {
			o.startSwitchover(lent, false)
			return
		}
	}
}

// has tells whether these epochs are those of the shards.
func has(epochs map[int]uint64, shards []directory.StoredShard) bool {
	return !slices.ContainsFunc(shards, func(k directory.StoredShard) bool { return epochs[k.Shard] != k.Epoch })
}

// give begins an exchange of roles.
func (o *replicaSender) startSwitchover(shards []directory.StoredShard, lent bool) {
	p, w := o.p, o.p.w
	w.trace("node %d is to give %v to node %d", p.number, shards, o.at.Member)
	p.switchover = &switchover{to: o, shards: shards, lent: lent, until: w.now + switchoverTimeout}
	p.switchover.each(p, engine.SealForHandoff.Seal)
	if p.mishap || !w.chance(mishaps) {
		return
	}
	p.mishap = true
	w.after(w.rng.Int64N(mishapMost), func() {
		switch victim := []*process{p, o.to}[w.rng.IntN(2)]; {
		case w.calm || p.dead || o.to.dead:
		case victim == p:
			w.Stats.Mishaps++
			p.node.crashOrPause(lent && p.mayStop())
		default:
			w.Stats.Mishaps++
			victim.node.crashOrPause(false)
		}
	})
}

// each has the shards do something.
func (g *switchover) each(p *process, f func(*engine.Engine)) {
	for _, k := range g.shards {
		s := p.shard(k.Shard)
		s.take(func() { f(s.engine) })
	}
}

// tick does the next step of the exchange.
func (g *switchover) tick(p *process) {
	w, c, d := p.w, p.w.arbiter.real, p.env.Topology.Load()
	moved := func(k directory.StoredShard) bool { return d.Assignments[k.Shard].Epoch != k.Epoch }
	unsealed := func(k directory.StoredShard) bool {
		return !p.shard(k.Shard).idle() || !p.shard(k.Shard).engine.Sealed()
	}
	switch {
	case slices.ContainsFunc(g.shards, moved), g.over != 0 && d.Epoch >= g.over, g.step < proposing && (w.now > g.until || g.to.leaves):
		if p.switchover = nil; g.step == recalling {
			w.Stats.Recalled++
		}
		g.each(p, engine.SealForHandoff.Unseal)
	case g.step == sealing && !slices.ContainsFunc(g.shards, unsealed):
		g.step, g.commitPosition = asking, p.last()
		p.log.Flush()
		g.to.ask(func(epochs map[int]uint64, _ []int) {
			if has(epochs, g.shards) {
				g.step = agreed
			}
		})
	case g.step == agreed && p.log.Committed() >= g.commitPosition:
		g.step, g.until = proposing, 0
		p.stallReplicas(maxSwitchoverStall)
		g.tick(p)
	case g.step == proposing && w.now >= g.until && g.until != 0: // the outcome is unknown, or it was refused
		g.step = recalling
		g.to.broken = true
	case g.step == proposing && g.until == 0:
		g.until = w.now + askAgain
		c.propose(p, catalog.NewSwitchover(c.known(p, p.number), g.to.incarnation(), g.shards, g.lent), func(r catalog.Result) {
			switch {
			case r.Refused == catalog.Accepted:
				g.over, g.until = r.Epoch, w.now+forever
			case r.Refused == catalog.StaleEpoch && g.step == proposing && g.over == 0:
				g.until = 0 // once more
			}
		})
	case g.step == recalling && w.now >= g.until: // after this entry a late one has no effect
		g.until = w.now + askAgain
		c.propose(p, catalog.NewReplicaDrop(c.known(p, p.number), g.to.incarnation(), false), func(r catalog.Result) {
			if r.Refused == catalog.Accepted {
				g.over, g.until = r.Epoch, w.now+forever
			}
		})
	}
}

// exchanged closes the shards that a process has handed over by a new directory, and keeps their data. It takes those that it was handed out of its copies.
func (p *process) applySwitchovers(before, d *directory.Topology) {
	for i, a := range d.Assignments {
		switch {
		case !a.FromSwitchover() || before.Assignments[i].Epoch == a.Epoch:
		case a.PromotedFrom == d.LocalMember().IncarnationID && before.IsLocal(i):
			s := p.shard(i)
			s.engine.Close()
			if ks := s.engine.DetachKeyspace(); ks != nil {
				keep(&p.parted, i, replay.Shard{Epoch: s.engine.Epoch(), KS: ks})
			}
			s.engine.EndExport(false)
			s.heed()
		case a.Primary == p.number:
			r := p.replicas[p.w.arbiter.run[a.PromotedFrom]]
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
				keep(&p.gifts, i, got)
			}
		}
	}
}

// keep puts a shard's data in the place of what was there.
func keep(in *map[int]replay.Shard, n int, s replay.Shard) {
	if *in == nil {
		*in = map[int]replay.Shard{}
	}
	if was := (*in)[n].KS; was != nil {
		was.Close()
	}
	(*in)[n] = s
}

// former is that of replay.Replay, but does not wait for the directory.
func (l *switchoverState) former(w *World) func(int, uint64) *keyspace.Keyspace {
	return func(n int, epoch uint64) *keyspace.Keyspace {
		was := l.parted[n]
		if was.KS == nil || was.Epoch != epoch {
			return nil
		}
		w.Stats.Adopted++
		delete(l.parted, n)
		return was.KS
	}
}

// free frees the data that nobody has taken.
func (l *switchoverState) free() {
	for _, all := range []*map[int]replay.Shard{&l.gifts, &l.parted} {
		for n := range *all { // the order has no effect
			keep(all, n, replay.Shard{})
		}
	}
}

// awaits tells whether a process has been handed shards by another one, and has not followed that yet.
func awaits(p, from *process) bool {
	known := p.env.Topology.Load().Assignments
	for i, a := range p.w.arbiter.topo.Assignments {
		if a.FromSwitchover() && a.Primary == p.number && p.w.arbiter.run[a.PromotedFrom] == from && (known[i].Epoch < a.Epoch || p.promotion.resume != nil) {
			return true
		}
	}
	return false
}

// takeGift opens a shard with what was taken out of the copy of the process that has handed it over.
func (s *shardNode) openAfterSwitchover(assigned *directory.Assignment) bool {
	p := s.p
	got := p.gifts[s.index]
	if got.KS == nil || got.Epoch != assigned.Epoch-1 {
		p.w.fail("shard %d is handed over for the epoch %d, and the copy has it under %d", s.index, assigned.Epoch, got.Epoch)
		return false
	}
	if delete(p.gifts, s.index); assigned.PreferredPrimary != 0 {
		p.w.Stats.Lent++
	} else {
		p.w.Stats.Returned++
	}
	s.adopt(assigned, got.KS)
	return true
}
