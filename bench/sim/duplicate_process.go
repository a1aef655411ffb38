package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// A member is started on another machine while its old process lives, as when a pod is rescheduled. The old one keeps its clients, streams and
// links. It is cut off from the catalog, stands still, or is well. A disk goes to the new machine, so the old process gets nothing written
// any more. The new one asks to join all the while, also where the product would first ask the old one whether it runs.

// twinMost is how long an old process lives on at most.
const maxOldProcessLife = 10000

// twin is what a node has to do with two processes of one member.
type duplicateState struct {
	replaced      bool   // its member is on another machine now
	isolatedUntil int64  // so long it has no connection to the catalog
	overlapping   uint64 // the incarnation that was started while the one before lived
	tenure        catalog.LeaderTenure
}

// replace starts a member anew, and lets its old process live.
func (w *World) startDuplicate() {
	n, c := w.randomNode(), w.control.catalog
	if n.p == nil || !n.p.serving() || !n.mayFail() {
		return
	}
	w.Stats.DuplicateProcesses++
	w.trace("node %d starts on another machine", n.number)
	old := new(*n)
	old.p.node, old.replaced, old.sagas = old, true, nil
	c.replaced = append(c.replaced, old)
	switch w.rng.IntN(4) {
	case 0:
	case 1:
		old.pause(w.between(50, maxPause))
	default:
		old.isolatedUntil = w.now + w.between(50, maxCut)
	}
	w.after(w.rng.Int64N(maxOldProcessLife), func() { old.retire() })
	n.disk, n.duplicateState = n.disk.AfterProcessExit(), duplicateState{overlapping: n.incarnations + 1}
	n.start()
}

// retire ends an old process, once that loses nothing.
func (n *node) retire() {
	if p := n.p; p != nil && n.w.o.Replicated && !p.superseded && !p.mayStop() {
		n.w.after(faultTick, func() { n.retire() })
		return
	}
	n.crash(0)
}

// machines returns all nodes, and those whose members are elsewhere now while their old processes live.
func (w *World) machines() []*node {
	c := w.control.catalog
	if c == nil || len(c.replaced) == 0 {
		return w.nodes[1:]
	}
	c.replaced = slices.DeleteFunc(c.replaced, func(n *node) bool { return n.p == nil })
	return slices.Concat(w.nodes[1:], c.replaced)
}

// apart tells whether a process has no connection to the catalog, though the other one of its member may have.
func (p *process) isolated() bool { return p.w.now < p.node.isolatedUntil }

// lastEnded returns the incarnation of which a process that wants to join says that it has ended, as cluster.lastEnded does; 0: none.
func (p *process) lastEnded() uint64 {
	n, c := p.node, p.w.control.catalog
	switch {
	case p.w.now-n.started < catalog.MinRestartTime:
	case p.incarnation != n.overlapping:
		if p.incarnation%2 == 0 { // others do not know that the last process has ended
			return p.incarnation - 1
		}
	case c.leader.p == p && n.tenure.OutlastsLeases(c.term, n.monotonic()):
		p.w.Stats.Outlasted++
		return c.state.ByNumber(p.number).Incarnation
	}
	return 0
}

// succeeded checks a join that the catalog has just carried out: the member's process before it, if that lives, has no lease.
func (w *World) checkSuccession(before *topology.Topology, n topology.MemberNumber) {
	last := before.Member(n)
	was := w.control.processes[last.IncarnationID]
	if was == nil || was.dead || last.IncarnationID == w.control.topo.Member(n).IncarnationID {
		return
	}
	if was.superseded = true; was.lease.Valid(was.node.monotonic()) {
		w.fail("node %d has another process, and the old one has a lease", n)
	}
	w.Stats.Outlived++
	was.discardHistoryAfter(was.written)
}
