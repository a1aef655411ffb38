package sim

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Without the real catalog, a graceful restart is a simplified model of the production switchover. A node seals its
// shards, switches them over to its replica in one catalog entry, and exits once its sagas have finished. Its next
// process gets the shards back in the same way. Any fault may hit the old primary. No fault hits the new primary until
// its own replica holds the shards, because only one node fails at a time.

// simpleSwitchover is a switchover in a world without the real catalog.
type simpleSwitchover struct {
	from, to  *process
	epochs    []uint64 // by shard; 0 for shards that stay
	temporary bool
	since     int64
	decided   bool // The catalog has applied the switchover, or never will.
}

// switchoverTimeout is how many milliseconds shards stay sealed before a switchover is abandoned. It also limits how
// long a node waits for its sagas before it exits.
const switchoverTimeout = 500

// gracefulRestart starts a switchover. If any shards are being held for a preferred primary, it switches them back.
// Otherwise it begins the graceful restart of a random node.
func (w *World) gracefulRestart() {
	if w.opts.RealCatalog {
		w.beginGracefulRestart()
		return
	}
	if w.control.switchover != nil || !w.converged() || w.net.anyCut() {
		return
	}
	topo := &w.control.topo
	sw := &simpleSwitchover{from: w.randomNode().p, temporary: true, since: w.now}
	to := topo.Member(sw.from.number).InSync[0].Member
	if i := slices.IndexFunc(topo.Assignments, func(a topology.Assignment) bool {
		return a.PreferredPrimary != 0 && a.PreferredPrimary != a.Primary
	}); i >= 0 {
		sw.from, to, sw.temporary = w.nodes[topo.Assignments[i].Primary].p, topo.Assignments[i].PreferredPrimary, false
	}
	if to == 0 || !sw.from.node.mayFail() {
		return
	}
	sw.to, sw.epochs = w.nodes[to].p, make([]uint64, len(topo.Assignments))
	for i, a := range topo.Assignments {
		if a.Primary == sw.from.number && (sw.temporary || a.PreferredPrimary == to) {
			sw.epochs[i] = a.Epoch
		}
	}
	w.trace("node %d starts a switchover of %v to node %d", sw.from.number, sw.epochs, to)
	w.control.switchover = sw
	sw.each(func(s *simShard) { s.enqueue(s.engine.Seal) })
	sw.tick()
}

// each calls f for each shard of the switchover on the old primary.
func (sw *simpleSwitchover) each(f func(*simShard)) {
	for i, epoch := range sw.epochs {
		if epoch != 0 {
			f(sw.from.shard(i))
		}
	}
}

// tick proposes the switchover once the shards are sealed and the log is committed, or abandons it after
// switchoverTimeout.
func (sw *simpleSwitchover) tick() {
	p, w := sw.from, sw.from.w
	switch {
	case sw.decided:
		return
	case w.now-sw.since > switchoverTimeout:
		sw.decided, w.control.switchover = true, nil
		p.run(func() { sw.each(func(s *simShard) { s.enqueue(s.engine.Unseal) }) })
		return
	}
	w.after(moveTick, sw.tick)
	p.run(func() {
		sealed := true
		if sw.each(func(s *simShard) { sealed = sealed && s.engine.Sealed() }); sealed {
			p.scheduleWrite()
			p.gate(p.last(), func() { w.net.send(p.number, 0, sw.commit) })
		}
	})
}

// commit applies the switchover in the catalog.
func (sw *simpleSwitchover) commit() {
	p, w := sw.from, sw.from.w
	m := w.control.topo.Member(p.number)
	if sw.decided || m.Incarnation != p.incarnation || m.State == topology.Down {
		return
	}
	sw.decided, w.control.switchover = true, nil
	p.node.unhealthyUntil = max(p.node.unhealthyUntil, w.now+recoveryTime)
	image := cmp.Or(p.image, p.node.disk).AfterProcessExit()
	if sw.to.switchoverImages == nil {
		sw.to.switchoverImages = map[int]*vfs.Memory{}
	}
	for i, epoch := range sw.epochs {
		if epoch == 0 {
			continue
		}
		a := topology.Assignment{
			Primary: sw.to.number, Epoch: epoch + 1, SinceEpoch: epoch + 1, PromotedFrom: m.IncarnationID,
		}
		if sw.temporary {
			a.PreferredPrimary = p.number
			w.Stats.SwitchedOver++
		} else {
			w.Stats.SwitchedBack++
		}
		w.control.topo.Assignments[i], sw.to.switchoverImages[i] = a, image
	}
	if w.control.publish(); sw.temporary {
		sw.since = w.now
		sw.end()
	}
}

// end stops the old primary's process once its sagas have finished or switchoverTimeout has passed.
func (sw *simpleSwitchover) end() {
	p, w := sw.from, sw.from.w
	p.after(moveTick, func() {
		switch busy := p.sagas.Live() > 0 || p.env.Topology.Load().Epoch < w.control.topo.Epoch; {
		case busy && w.now-sw.since < switchoverTimeout:
			sw.end()
		case !w.faultsStopped && p.node.mayFail():
			p.node.crash(w.between(50, maxDowntime))
		}
	})
}

// openFromImage opens the shard with the data in its previous primary's log as of the switchover.
func (s *simShard) openFromImage(assigned *topology.Assignment) bool {
	p := s.p
	found := p.readLog(p.switchoverImages[s.index])
	defer found.Close()
	retained := found.Shards[s.index]
	hasPrepared := slices.ContainsFunc(found.Prepared, func(saga replay.Prepared) bool {
		return slices.ContainsFunc(saga.Parts, func(part changelog.Part) bool { return part.Shard == s.index })
	})
	if retained.Epoch != assigned.Epoch-1 || hasPrepared {
		p.w.fail("shard %d was switched over with data at epoch %d, but its new epoch is %d; has a prepared saga: %v",
			s.index, retained.Epoch, assigned.Epoch, hasPrepared)
		return false
	}
	delete(found.Shards, s.index)
	s.adopt(assigned, retained.KS)
	return true
}
