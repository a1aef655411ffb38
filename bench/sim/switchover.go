package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// With the real catalog, a graceful restart uses the production catalog entries, controller, seals and standbys. The
// new primary takes its shards from its standby, and the old primary keeps their data as the start of a replica. The
// steps in between are modelled on the production switchover. The restarted process has no disk, so it needs a full
// sync before it gets its shards back. For the same reason no other node crashes in the meantime, because the shards
// that were switched over have no replica.

const (
	// restartTimeout is how many milliseconds a stopping node keeps trying to switch its shards over.
	restartTimeout = 10000
	// replaceAfter is how many seconds the cluster waits for a restarting node. Some nodes return later than that.
	replaceAfter = "2"
	// switchoverFaultRate is the probability that one of the two nodes of a switchover fails, within
	// maxSwitchoverFaultDelay milliseconds.
	switchoverFaultRate, maxSwitchoverFaultDelay = 0.2, 150
)

// switchoverState is the part of a process's state that concerns graceful restarts.
type switchoverState struct {
	stoppingSince int64                // when the process was told to stop, or 0
	nextProposal  int64                // when it may repeat its restart proposal
	faultInjected bool                 // One of its switchovers has already been hit by a fault.
	switchover    *switchover          // nil unless a switchover is in progress
	received      map[int]replay.Shard // shards received in a switchover, until they open
	handedOver    map[int]replay.Shard // the data of shards that it has switched over
}

// switchover is the state of a switchover on the old primary.
type switchover struct {
	to             *replicaSender
	shards         []topology.StoredShard
	temporary      bool
	step           int
	until          int64  // when the current step times out or is retried
	commitPosition uint64 // the position up to which the log must be committed
	decidedEpoch   uint64 // the catalog epoch at which the outcome is certain, or 0 if not yet known
}

// The steps of a switchover.
const (
	sealing = iota
	querying
	agreed
	proposing
	cancelling // after a proposal was rejected or timed out
)

// beginGracefulRestart tells a random node to stop.
func (w *World) beginGracefulRestart() {
	if n := w.randomNode(); n.mayFail() {
		w.trace("node %d begins a graceful restart", n.number)
		n.p.stoppingSince = w.now
	}
}

// tickGracefulRestart advances the process's graceful restart and its switchover.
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
		if i := slices.IndexFunc(p.senders, func(o *replicaSender) bool {
			return o.inSync && d.Member(o.at.Member).AcceptsShards()
		}); i >= 0 {
			p.senders[i].startSwitchover(own, true)
		}
	case p.mayStop() && w.faultsStopped:
		p.node.crash(w.delay())
	case p.mayStop():
		p.node.crash(w.between(50, 2*maxDowntime))
	}
}

// mayStop reports whether the process can exit without losing data: its data is on in-sync replicas, and none of them
// is about to be removed or declared down.
func (p *process) mayStop() bool {
	return p.w.control.topo.CanFailOver(p.number) && !slices.ContainsFunc(p.senders, func(o *replicaSender) bool {
		return o.gatesOutput && (!o.inSync || o.unresponsive() || !o.to.reachesQuorum() ||
			!o.to.lease.Valid(o.to.node.monotonic()+catalog.LeaseDuration/2))
	})
}

// shardsHeldFor returns the shards that this node serves on behalf of the given preferred primary. If that is 0, it
// returns the node's own shards.
func shardsHeldFor(d *topology.Topology, preferred topology.MemberNumber) (all []topology.StoredShard) {
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PreferredPrimary == preferred {
			all = append(all, topology.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	return all
}

// updatePreferredPrimaries starts replicating to restarted members whose shards this process serves, unless they are
// regular replicas, and stops when that is no longer needed.
func (p *process) updatePreferredPrimaries(wanted []topology.MemberNumber) {
	d := p.env.Topology.Load()
	for _, m := range d.Members {
		at, to := topology.Replica{Member: m.Number, IncarnationID: m.IncarnationID}, p.connTo(m.Number)
		i := slices.IndexFunc(p.senders, func(o *replicaSender) bool { return o.at == at })
		switch switchBackOnly := m.State == topology.Up && len(shardsHeldFor(d, m.Number)) > 0 &&
			!slices.Contains(wanted, m.Number); {
		case i >= 0 && p.senders[i].switchBackOnly && !switchBackOnly:
			p.senders[i].close()
		case i < 0 && switchBackOnly && to != nil && to.to.incarnation == m.Incarnation:
			o := newReplicaSender(p, at, to.to)
			o.switchBackOnly, p.senders = true, append(p.senders, o)
		}
	}
}

// shouldReplicate reports whether the replica should receive a shard. An under-replicated shard that is held for a
// preferred primary goes only to that member, and a switchBackOnly replica receives no other shards.
func (o *replicaSender) shouldReplicate(a *topology.Assignment) bool {
	return a.PreferredPrimary == o.at.Member || (a.PreferredPrimary == 0 || !a.UnderReplicated) && !o.switchBackOnly
}

// switchBack returns shards to their preferred primary once it holds replicas of them.
func (p *process) switchBack() {
	d := p.env.Topology.Load()
	for _, o := range p.senders {
		held, m := shardsHeldFor(d, o.at.Member), d.Member(o.at.Member)
		if len(held) > 0 && m.IncarnationID == o.at.IncarnationID && m.State == topology.Up &&
			(o.inSync || o.switchBackOnly) && !o.removing && hasEpochs(o.epochs, held) {
			o.startSwitchover(held, false)
			return
		}
	}
}

// hasEpochs reports whether epochs matches the epoch of each of the shards.
func hasEpochs(epochs map[int]uint64, shards []topology.StoredShard) bool {
	return !slices.ContainsFunc(shards, func(k topology.StoredShard) bool { return epochs[k.Shard] != k.Epoch })
}

// startSwitchover starts switching the shards over to the replica.
func (o *replicaSender) startSwitchover(shards []topology.StoredShard, temporary bool) {
	p, w := o.p, o.p.w
	w.trace("node %d starts a switchover of %v to node %d", p.number, shards, o.at.Member)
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

// each runs f on every shard of the switchover.
func (g *switchover) each(p *process, f func(*engine.Engine)) {
	for _, k := range g.shards {
		s := p.shard(k.Shard)
		s.enqueue(func() { f(s.engine) })
	}
}

// tick performs the next step of the switchover.
func (g *switchover) tick(p *process) {
	w, c, d := p.w, p.w.control.catalog, p.env.Topology.Load()
	moved := func(k topology.StoredShard) bool { return d.Assignments[k.Shard].Epoch != k.Epoch }
	unsealed := func(k topology.StoredShard) bool {
		return !p.shard(k.Shard).idle() || !p.shard(k.Shard).engine.Sealed()
	}
	switch {
	case slices.ContainsFunc(g.shards, moved), g.decidedEpoch != 0 && d.Epoch >= g.decidedEpoch,
		g.step < proposing && (w.now > g.until || g.to.removing):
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
	case g.step == proposing && w.now >= g.until && g.until != 0:
		// The proposal was rejected or its outcome is unknown.
		g.step = cancelling
		g.to.broken = true
	case g.step == proposing && g.until == 0:
		g.until = w.now + reproposeAfter
		c.propose(p, catalog.NewSwitchover(c.memberSeenBy(p, p.number), g.to.incarnation(), g.shards, g.temporary),
			func(r catalog.Result) {
				switch {
				case r.Refused == catalog.Accepted:
					g.decidedEpoch, g.until = r.Epoch, w.now+forever
				case r.Refused == catalog.StaleEpoch && g.step == proposing && g.decidedEpoch == 0:
					g.until = 0 // Propose again.
				}
			})
	case g.step == cancelling && w.now >= g.until: // After this entry, a delayed switchover entry has no effect.
		g.until = w.now + reproposeAfter
		c.propose(p, catalog.NewReplicaDrop(c.memberSeenBy(p, p.number), g.to.incarnation(), false),
			func(r catalog.Result) {
				if r.Refused == catalog.Accepted {
					g.decidedEpoch, g.until = r.Epoch, w.now+forever
				}
			})
	}
}

// applySwitchovers handles the switchovers in a new topology. It closes outgoing shards but keeps their data, and
// detaches incoming shards from their replicas.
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

// replaceShard stores a shard's data in the map and frees the data that was there before.
func replaceShard(in *map[int]replay.Shard, n int, s replay.Shard) {
	if *in == nil {
		*in = map[int]replay.Shard{}
	}
	if was := (*in)[n].KS; was != nil {
		was.Close()
	}
	(*in)[n] = s
}

// handedOverData returns the PromotedData hook for a replay.Replay. Unlike the production hook, it does not wait for
// the topology.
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

// free frees the shard data that was never claimed.
func (l *switchoverState) free() {
	for _, all := range []*map[int]replay.Shard{&l.received, &l.handedOver} {
		for n := range *all { // Iteration order does not matter.
			replaceShard(all, n, replay.Shard{})
		}
	}
}

// switchoverPending reports whether the catalog has switched shards over from the process from to p, and p has not
// applied that yet.
func switchoverPending(p, from *process) bool {
	known := p.env.Topology.Load().Assignments
	for i, a := range p.w.control.topo.Assignments {
		if a.FromSwitchover() && a.Primary == p.number && p.w.control.processes[a.PromotedFrom] == from &&
			(known[i].Epoch < a.Epoch || p.promotion.resume != nil) {
			return true
		}
	}
	return false
}

// openAfterSwitchover opens the shard with the data that was detached from the replica of its previous primary.
func (s *shardNode) openAfterSwitchover(assigned *topology.Assignment) bool {
	p := s.p
	got := p.received[s.index]
	if got.KS == nil || got.Epoch != assigned.Epoch-1 {
		p.w.fail("shard %d was switched over at epoch %d, but the replica is at epoch %d",
			s.index, assigned.Epoch, got.Epoch)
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
