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
// new primary takes the shards from its standby, and the old primary keeps its copy of the data to seed a replica. The
// steps in between are modelled on the production switchover. The restarted process has no disk, so it needs a full
// sync before it gets its shards back. Until then the switched-over shards have no replica, so no other node is
// crashed.

const (
	// restartTimeout is how many milliseconds a stopping node keeps trying to switch its shards over.
	restartTimeout = 10000
	// replaceAfter is how many seconds the cluster waits for a restarting node. Some nodes return later than that.
	replaceAfter = "2"
	// switchoverFaultRate is the probability that one of the two nodes of a switchover fails, within
	// maxSwitchoverFaultDelay milliseconds.
	switchoverFaultRate, maxSwitchoverFaultDelay = 0.2, 150
)

// switchoverState holds a process's graceful restart state.
type switchoverState struct {
	stoppingSince int64                // when the process was told to stop, or 0
	nextProposal  int64                // when it may repeat its restart proposal
	faultInjected bool                 // One of its switchovers has already been hit by a fault.
	switchover    *switchover          // nil unless a switchover is in progress
	received      map[int]replay.Shard // shards received in a switchover, until they open
	handedOver    map[int]replay.Shard // the data of the shards that it has handed to a new primary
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
	w, c, topo := p.w, p.w.control.catalog, p.env.Topology.Load()
	shards, timedOut := shardsHeldFor(topo, 0), w.now-p.stoppingSince > restartTimeout
	switch {
	case p.promotion.resume != nil:
	case p.switchover != nil:
		p.switchover.tick(p)
	case p.stoppingSince == 0:
		p.switchBack()
	case timedOut && !topo.LocalMember().Restarting:
		p.stoppingSince = 0
	case timedOut || !topo.LocalMember().Restarting:
		if w.now >= p.nextProposal {
			p.nextProposal = w.now + reproposeAfter
			c.propose(p, catalog.NewGracefulRestart(c.memberSeenBy(p, p.number), timedOut, p.clock()), nil)
		}
	case c.leader.p == p && w.opts.Nodes > 2:
	case len(shards) > 0:
		if i := slices.IndexFunc(p.senders, func(rs *replicaSender) bool {
			return rs.inSync && topo.Member(rs.ref.Member).AcceptsShards()
		}); i >= 0 {
			p.senders[i].startSwitchover(shards, true)
		}
	case p.mayStop() && w.faultsStopped:
		p.node.crash(w.delay())
	case p.mayStop():
		p.node.crash(w.between(50, 2*maxDowntime))
	}
}

// mayStop reports whether the process can exit without losing data. Its data must be on in-sync replicas, none of which
// is about to be removed or declared down.
func (p *process) mayStop() bool {
	return p.w.control.topo.CanFailOver(p.number) && !slices.ContainsFunc(p.senders, func(rs *replicaSender) bool {
		return rs.gatesOutput && (!rs.inSync || rs.unresponsive() || !rs.to.reachesQuorum() ||
			!rs.to.lease.Valid(rs.to.node.monotonic()+catalog.LeaseDuration/2))
	})
}

// shardsHeldFor returns the shards that the local node serves on behalf of the given preferred primary. If preferred is
// 0, it returns the node's own shards.
func shardsHeldFor(topo *topology.Topology, preferred topology.MemberNumber) (shards []topology.StoredShard) {
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.PreferredPrimary == preferred {
			shards = append(shards, topology.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	return shards
}

// updatePreferredPrimaries manages the switchBackOnly replicas. It starts one for each restarted member that is waiting
// to get its shards back from p and is not a regular replica. It closes those that are no longer needed.
func (p *process) updatePreferredPrimaries(wanted []topology.MemberNumber) {
	topo := p.env.Topology.Load()
	for _, m := range topo.Members {
		ref, to := topology.Replica{Member: m.Number, IncarnationID: m.IncarnationID}, p.connTo(m.Number)
		i := slices.IndexFunc(p.senders, func(rs *replicaSender) bool { return rs.ref == ref })
		switch switchBackOnly := m.State == topology.Up && len(shardsHeldFor(topo, m.Number)) > 0 &&
			!slices.Contains(wanted, m.Number); {
		case i >= 0 && p.senders[i].switchBackOnly && !switchBackOnly:
			p.senders[i].close()
		case i < 0 && switchBackOnly && to != nil && to.to.incarnation == m.Incarnation:
			rs := newReplicaSender(p, ref, to.to)
			rs.switchBackOnly, p.senders = true, append(p.senders, rs)
		}
	}
}

// shouldReplicate reports whether the replica should receive a shard. An under-replicated shard that is held for a
// preferred primary goes only to that member, and a switchBackOnly replica receives no other shards.
func (rs *replicaSender) shouldReplicate(a *topology.Assignment) bool {
	return a.PreferredPrimary == rs.ref.Member || (a.PreferredPrimary == 0 || !a.UnderReplicated) && !rs.switchBackOnly
}

// switchBack returns shards to their preferred primary once that node has up-to-date replicas of them.
func (p *process) switchBack() {
	topo := p.env.Topology.Load()
	for _, rs := range p.senders {
		held, m := shardsHeldFor(topo, rs.ref.Member), topo.Member(rs.ref.Member)
		if len(held) > 0 && m.IncarnationID == rs.ref.IncarnationID && m.State == topology.Up &&
			(rs.inSync || rs.switchBackOnly) && !rs.removing && hasEpochs(rs.epochs, held) {
			rs.startSwitchover(held, false)
			return
		}
	}
}

// hasEpochs reports whether epochs matches the epoch of each of the shards.
func hasEpochs(epochs map[int]uint64, shards []topology.StoredShard) bool {
	return !slices.ContainsFunc(shards, func(stored topology.StoredShard) bool {
		return epochs[stored.Shard] != stored.Epoch
	})
}

// startSwitchover starts switching the shards over to the replica.
func (rs *replicaSender) startSwitchover(shards []topology.StoredShard, temporary bool) {
	p, w := rs.p, rs.p.w
	w.trace("node %d starts a switchover of %v to node %d", p.number, shards, rs.ref.Member)
	p.switchover = &switchover{to: rs, shards: shards, temporary: temporary, until: w.now + switchoverTimeout}
	p.switchover.each(p, engine.SealForHandoff.Seal)
	if p.faultInjected || !w.chance(switchoverFaultRate) {
		return
	}
	p.faultInjected = true
	w.after(w.rng.Int64N(maxSwitchoverFaultDelay), func() {
		switch victim := []*process{p, rs.to}[w.rng.IntN(2)]; {
		case w.faultsStopped || p.dead || rs.to.dead:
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
func (sw *switchover) each(p *process, f func(*engine.Engine)) {
	for _, stored := range sw.shards {
		s := p.shard(stored.Shard)
		s.enqueue(func() { f(s.engine) })
	}
}

// tick performs the next step of the switchover.
func (sw *switchover) tick(p *process) {
	w, c, topo := p.w, p.w.control.catalog, p.env.Topology.Load()
	moved := func(stored topology.StoredShard) bool { return topo.Assignments[stored.Shard].Epoch != stored.Epoch }
	unsealed := func(stored topology.StoredShard) bool {
		return !p.shard(stored.Shard).idle() || !p.shard(stored.Shard).engine.Sealed()
	}
	switch {
	case slices.ContainsFunc(sw.shards, moved), sw.decidedEpoch != 0 && topo.Epoch >= sw.decidedEpoch,
		sw.step < proposing && (w.now > sw.until || sw.to.removing):
		if p.switchover = nil; sw.step == cancelling {
			w.Stats.SwitchoversCancelled++
		}
		sw.each(p, engine.SealForHandoff.Unseal)
	case sw.step == sealing && !slices.ContainsFunc(sw.shards, unsealed):
		sw.step, sw.commitPosition = querying, p.last()
		p.log.Flush()
		sw.to.queryShards(func(epochs map[int]uint64, _ []int) {
			if hasEpochs(epochs, sw.shards) {
				sw.step = agreed
			}
		})
	case sw.step == agreed && p.log.Committed() >= sw.commitPosition:
		sw.step, sw.until = proposing, 0
		p.stallReplicas(maxSwitchoverStall)
		sw.tick(p)
	case sw.step == proposing && w.now >= sw.until && sw.until != 0:
		// The proposal was rejected or its outcome is unknown.
		sw.step = cancelling
		sw.to.broken = true
	case sw.step == proposing && sw.until == 0:
		sw.until = w.now + reproposeAfter
		c.propose(p, catalog.NewSwitchover(c.memberSeenBy(p, p.number), sw.to.incarnation(), sw.shards, sw.temporary),
			func(r catalog.Result) {
				switch {
				case r.Refused == catalog.Accepted:
					sw.decidedEpoch, sw.until = r.Epoch, w.now+forever
				case r.Refused == catalog.StaleEpoch && sw.step == proposing && sw.decidedEpoch == 0:
					sw.until = 0 // Propose again.
				}
			})
	case sw.step == cancelling && w.now >= sw.until:
		// Drop the replica, so that a delayed switchover entry has no effect.
		sw.until = w.now + reproposeAfter
		c.propose(p, catalog.NewReplicaDrop(c.memberSeenBy(p, p.number), sw.to.incarnation(), false),
			func(r catalog.Result) {
				if r.Refused == catalog.Accepted {
					sw.decidedEpoch, sw.until = r.Epoch, w.now+forever
				}
			})
	}
}

// applySwitchovers handles the switchovers in a new topology. It closes outgoing shards but keeps their data, and
// detaches incoming shards from their replicas.
func (p *process) applySwitchovers(before, topo *topology.Topology) {
	for i, a := range topo.Assignments {
		switch {
		case !a.FromSwitchover() || before.Assignments[i].Epoch == a.Epoch:
		case a.PromotedFrom == topo.LocalMember().IncarnationID && before.IsLocal(i):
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
func replaceShard(shards *map[int]replay.Shard, n int, s replay.Shard) {
	if *shards == nil {
		*shards = map[int]replay.Shard{}
	}
	if old := (*shards)[n].KS; old != nil {
		old.Close()
	}
	(*shards)[n] = s
}

// handedOverData returns the PromotedData hook for a replay.Replay. Unlike the production hook, it does not wait for
// the topology.
func (s *switchoverState) handedOverData(w *World) func(int, uint64) *keyspace.Keyspace {
	return func(n int, epoch uint64) *keyspace.Keyspace {
		data := s.handedOver[n]
		if data.KS == nil || data.Epoch != epoch {
			return nil
		}
		w.Stats.Adopted++
		delete(s.handedOver, n)
		return data.KS
	}
}

// free frees the shard data that was never claimed.
func (s *switchoverState) free() {
	for _, shards := range []*map[int]replay.Shard{&s.received, &s.handedOver} {
		for n := range *shards { // Iteration order does not matter.
			replaceShard(shards, n, replay.Shard{})
		}
	}
}

// switchoverPending reports whether the catalog has recorded a switchover to p that p has not applied yet. Only
// switchovers whose old primary is from count.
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
func (s *simShard) openAfterSwitchover(assigned *topology.Assignment) bool {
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
