package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// network is the links between nodes. Number 0 is the arbiter, which stands for the
// catalog.
type network struct {
	w    *World
	cuts [][]int // by sender and receiver: how many cuts are in the way
}

func (n *network) isCut(from, to topology.MemberNumber) bool {
	return n.cuts != nil && n.cuts[from][to] > 0
}

// send brings a message to a process, perhaps. What is under way when a link is cut
// is lost, or comes late, as TCP would have it.
func (n *network) send(from, to topology.MemberNumber, deliver func()) {
	w := n.w
	w.Stats.Messages++
	if from != 0 && to != 0 && from != to {
		if w.peerMessages++; w.peerMessages == w.o.CutAt {
			w.Stats.Cuts++
			n.sever([][2]topology.MemberNumber{{from, to}, {to, from}}, w.cutDuration())
		}
	}
	copies := 1
	if from != to {
		if w.chance(w.o.Faults.Drop) {
			copies = 0
			w.Stats.Dropped++
		} else if w.chance(w.o.Faults.Duplicate) {
			copies = 2
			w.Stats.Duplicated++
		}
	}
	for range copies {
		ms := w.delay()
		if from != to && w.chance(w.o.Faults.Slow) {
			ms = w.rng.Int64N(maxSlowDelay)
			w.Stats.Slowed++
		}
		w.after(ms, func() { n.arrive(from, to, deliver) })
	}
}

func (n *network) arrive(from, to topology.MemberNumber, deliver func()) {
	switch {
	case !n.isCut(from, to):
		deliver()
	case n.w.rng.IntN(2) == 0: // it is sent again by the transport
		n.w.after(n.w.between(20, 200), func() { n.arrive(from, to, deliver) })
	}
}

// sever cuts directed links for a while.
func (n *network) sever(links [][2]topology.MemberNumber, ms int64) {
	if n.cuts == nil {
		n.cuts = make([][]int, len(n.w.nodes))
		for i := range n.cuts {
			n.cuts[i] = make([]int, len(n.w.nodes))
		}
	}
	cuts := n.cuts
	for _, l := range links {
		cuts[l[0]][l[1]]++
		n.w.trace("cut %d → %d", l[0], l[1])
		n.detectBreak(l[0], l[1])
		n.detectBreak(l[1], l[0])
	}
	n.w.after(ms, func() {
		for _, l := range links {
			n.w.trace("healed %d → %d", l[0], l[1])
			cuts[l[0]][l[1]]--
		}
	})
}

// notice has a node find out that its stream to another is broken, if it still is.
func (n *network) detectBreak(at, about topology.MemberNumber) {
	if at == 0 || about == 0 {
		return
	}
	n.w.after(n.w.between(200, 1500), func() {
		if p := n.w.nodes[at].p; p != nil && (n.isCut(at, about) || n.isCut(about, at)) {
			p.dropStream(about, !n.w.o.LastingCut)
		}
	})
}

func (n *network) heal() { n.cuts = nil }

// strike lets something happen to the nodes.
func (w *World) injectFaults() {
	f := &w.o.Faults
	for _, n := range w.nodes[1:] {
		n.updateHealth()
	}
	if w.chance(f.Cut) && !w.net.recentDataLoss() {
		w.cutRandomLinks()
	}
	if n := w.randomNode(); w.chance(f.Pause) && n.mayFail() {
		w.Stats.Pauses++
		n.pause(w.between(50, maxPause))
	}
	if n := w.randomNode(); w.chance(f.Crash) && n.mayFail() && (n.disk != nil || !w.net.anyCut()) {
		n.crash(w.between(50, maxDowntime))
	}
	if w.chance(f.Move) {
		w.control.startMove()
	}
	if w.chance(f.GracefulRestart) {
		w.gracefulRestart()
	}
	if w.chance(f.Blackout) {
		w.blackout()
	}
	if w.chance(f.DoubleFailure) {
		w.startDoubleFailure()
	}
	if w.chance(f.DuplicateProcess) {
		w.startDuplicate()
	}
	if w.chance(f.ClockJump) {
		w.randomNode().jumpClock()
	}
	if w.chance(f.Freeze) {
		if n := w.randomNode(); n.mayFail() {
			n.freeze()
		}
	}
	if w.chance(f.OutOfMemory) {
		w.randomNode().fullUntil = w.now + w.between(50, maxCut)
	}
	if w.chance(f.ApplyLag) {
		w.randomNode().slowDown()
	}
}

func (w *World) randomNode() *node { return w.nodes[1+w.rng.IntN(w.o.Nodes)] }

// cutSome cuts links. Those to and from the arbiter may take a node down.
func (w *World) cutRandomLinks() {
	links := w.randomLinks()
	one := len(links) == 1
	for _, l := range links {
		if l[0] == l[1] || l[0] == 0 && !w.nodes[l[1]].mayFail() || l[1] == 0 && !w.nodes[l[0]].mayFail() {
			return
		}
	}
	w.Stats.Cuts++
	if one || w.net.oneWay(links) {
		w.Stats.OneWay++
	}
	w.net.sever(links, w.between(50, maxCut))
}

// losing tells that a node has lost its data a short while ago. It may have been the only one that would not commit
// a saga, which nobody who is cut off from the coordinator can know.
func (n *network) recentDataLoss() bool {
	w := n.w
	return slices.ContainsFunc(w.nodes[1:], func(n *node) bool {
		return n.disk == nil && n.incarnations > 0 && (n.p == nil || n.incarnations > 1 && w.now < n.started+recoveryTime)
	})
}

// severed tells that a link is cut.
func (n *network) anyCut() bool {
	return slices.ContainsFunc(n.cuts, func(from []int) bool { return slices.Max(from) > 0 })
}

// oneWay tells that links are cut in one direction only.
func (n *network) oneWay(links [][2]topology.MemberNumber) bool {
	for _, l := range links {
		for _, o := range links {
			if l[0] == o[1] && l[1] == o[0] {
				return false
			}
		}
	}
	return true
}

// watch notes whether the node is in trouble, of which it, and what others know of it,
// recovers only after a while.
func (n *node) updateHealth() {
	w := n.w
	if n.p == nil || !n.p.serving() || w.net.isCut(n.number, 0) || w.net.isCut(0, n.number) ||
		w.control.topo.Member(n.number).State != topology.Up {
		n.unhealthyUntil = w.now + recoveryTime
	}
}

// mayFail tells that no other node is in trouble: faults hit one node at a time, as data is
// not replicated. With disks they hit any.
func (n *node) mayFail() bool {
	if n.disk != nil && !n.w.o.Replicated {
		return true
	}
	if n.w.o.RealCatalog { // the next may fail as soon as the last one's shards have copies again
		return n.w.healed() && !slices.ContainsFunc(n.w.nodes[1:], func(o *node) bool {
			return !o.p.reachesQuorum() || !o.p.lease.Valid(o.monotonic()+catalog.LeaseDuration/2)
		})
	}
	for _, o := range n.w.nodes[1:] {
		if o != n && n.w.now < o.unhealthyUntil {
			return false
		}
	}
	n.unhealthyUntil = max(n.unhealthyUntil, n.w.now+recoveryTime)
	return true
}

// someLinks returns links to cut: one direction of one, all of a node in one
// direction or in both, and perhaps its way to the arbiter too.
func (w *World) randomLinks() (links [][2]topology.MemberNumber) {
	a := w.randomNode().number
	if w.rng.IntN(3) == 0 {
		b := topology.MemberNumber(w.rng.IntN(w.o.Nodes + 1))
		return [][2]topology.MemberNumber{{a, b}}
	}
	how, last := w.rng.IntN(3), topology.MemberNumber(w.o.Nodes)
	for b := topology.MemberNumber(w.rng.IntN(2)); b <= last; b++ {
		if b != a && how != 1 {
			links = append(links, [2]topology.MemberNumber{a, b})
		}
		if b != a && how != 0 {
			links = append(links, [2]topology.MemberNumber{b, a})
		}
	}
	return links
}

// once brings a message that has no answer and must not come twice.
func (n *network) sendOnce(from, to topology.MemberNumber, deliver func()) {
	if n.w.chance(n.w.o.Faults.Drop) {
		return
	}
	n.w.after(n.w.delay(), func() { n.arrive(from, to, deliver) })
}
