package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// A member may be started on another machine while its old process is still alive, as happens when a pod is
// rescheduled. The old process keeps its clients, peer connections and replication links. It may be healthy, paused, or
// partitioned from the catalog. Its disk moves to the new machine, so it can no longer write. The new process keeps
// asking to join, whereas in production it would first check whether the old process is still running.

// maxOldProcessLife is the longest time that an old process stays alive, in milliseconds.
const maxOldProcessLife = 10000

// duplicateState holds the node fields that are needed when two processes run as the same member.
type duplicateState struct {
	replaced      bool   // The member now runs on another machine.
	isolatedUntil int64  // The node is partitioned from the catalog until this time.
	overlapping   uint64 // the incarnation that started while its predecessor was alive
	tenure        catalog.LeaderTenure
}

// startDuplicate restarts a member on another machine and leaves its old process running.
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

// retire kills an old process as soon as it can do so without losing data.
func (n *node) retire() {
	if p := n.p; p != nil && n.w.opts.Replicated && !p.superseded && !p.mayStop() {
		n.w.after(faultTick, func() { n.retire() })
		return
	}
	n.crash(0)
}

// machines returns all nodes, followed by the replaced machines that still run an old process.
func (w *World) machines() []*node {
	c := w.control.catalog
	if c == nil || len(c.replaced) == 0 {
		return w.nodes[1:]
	}
	c.replaced = slices.DeleteFunc(c.replaced, func(n *node) bool { return n.p == nil })
	return slices.Concat(w.nodes[1:], c.replaced)
}

// isolated reports whether the process is partitioned from the catalog. This is tracked per machine, so a duplicate
// process of the same member may still reach the catalog.
func (p *process) isolated() bool { return p.w.now < p.node.isolatedUntil }

// lastEnded returns the earlier incarnation that a joining process reports as exited, or 0 if there is none. It mirrors
// the logic in package cluster.
func (p *process) lastEnded() uint64 {
	n, c := p.node, p.w.control.catalog
	switch {
	case p.w.now-n.started < catalog.MinRestartTime:
	case p.incarnation != n.overlapping:
		if p.incarnation%2 == 0 { // Only half of the processes know that their predecessor has exited.
			return p.incarnation - 1
		}
	case c.leader.p == p && n.tenure.OutlastsLeases(c.term, n.monotonic()):
		p.w.Stats.Outlasted++
		return c.state.ByNumber(p.number).Incarnation
	}
	return 0
}

// checkSuccession checks a join that the catalog has just applied. If the member's previous process is still alive, it
// must not hold a lease.
func (w *World) checkSuccession(before *topology.Topology, n topology.MemberNumber) {
	last := before.Member(n)
	prev := w.control.processes[last.IncarnationID]
	if prev == nil || prev.dead || last.IncarnationID == w.control.topo.Member(n).IncarnationID {
		return
	}
	if prev.superseded = true; prev.lease.Valid(prev.node.monotonic()) {
		w.fail("node %d has a new incarnation while the old one holds a lease", n)
	}
	w.Stats.Outlived++
	prev.discardHistoryAfter(prev.written)
}
