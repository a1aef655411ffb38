package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// network simulates the links between nodes. Address 0 is the control plane.
type network struct {
	w    *World
	cuts [][]int // the number of active cuts, by sender and receiver
}

func (n *network) isCut(from, to topology.MemberNumber) bool {
	return n.cuts != nil && n.cuts[from][to] > 0
}

// send delivers a message, which may be dropped, duplicated or delayed. A message that is in flight when its link is
// cut is either lost or delivered late, as with TCP.
func (n *network) send(from, to topology.MemberNumber, deliver func()) {
	w := n.w
	w.Stats.Messages++
	if from != 0 && to != 0 && from != to {
		if w.peerMessages++; w.peerMessages == w.opts.CutAt {
			w.Stats.Cuts++
			n.sever([][2]topology.MemberNumber{{from, to}, {to, from}}, w.cutDuration())
		}
	}
	copies := 1
	if from != to {
		if w.chance(w.opts.Faults.Drop) {
			copies = 0
			w.Stats.Dropped++
		} else if w.chance(w.opts.Faults.Duplicate) {
			copies = 2
			w.Stats.Duplicated++
		}
	}
	for range copies {
		ms := w.delay()
		if from != to && w.chance(w.opts.Faults.Slow) {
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
	case n.w.rng.IntN(2) == 0: // The transport retransmits it.
		n.w.after(n.w.between(20, 200), func() { n.arrive(from, to, deliver) })
	}
}

// sever cuts the given directed links for ms milliseconds.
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

// detectBreak makes observer notice, after a delay, that its connection to peer is broken. Nothing happens if the link
// has healed by then.
func (n *network) detectBreak(observer, peer topology.MemberNumber) {
	if observer == 0 || peer == 0 {
		return
	}
	n.w.after(n.w.between(200, 1500), func() {
		if p := n.w.nodes[observer].p; p != nil && (n.isCut(observer, peer) || n.isCut(peer, observer)) {
			p.dropPeer(peer, !n.w.opts.LastingCut)
		}
	})
}

func (n *network) heal() { n.cuts = nil }

// injectFaults injects a random selection of faults. It runs once per faultTick.
func (w *World) injectFaults() {
	f := &w.opts.Faults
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
	if w.chance(f.ClusterPowerLoss) {
		w.powerOffCluster()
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
		w.randomNode().outOfMemoryUntil = w.now + w.between(50, maxCut)
	}
	if w.chance(f.ApplyLag) {
		w.randomNode().slowDown()
	}
}

func (w *World) randomNode() *node { return w.nodes[1+w.rng.IntN(w.opts.Nodes)] }

// cutRandomLinks cuts a random set of links. A node that is cut off from the control plane may be declared down.
func (w *World) cutRandomLinks() {
	links := w.randomLinks()
	single := len(links) == 1
	for _, l := range links {
		if l[0] == l[1] || l[0] == 0 && !w.nodes[l[1]].mayFail() || l[1] == 0 && !w.nodes[l[0]].mayFail() {
			return
		}
	}
	w.Stats.Cuts++
	if single || w.net.oneWay(links) {
		w.Stats.OneWay++
	}
	w.net.sever(links, w.between(50, maxCut))
}

// recentDataLoss reports whether a diskless node has recently lost its data. No new link is cut during that time. The
// lost node may have cast the only no vote on a saga, and a participant that is partitioned from the coordinator could
// not find that out.
func (n *network) recentDataLoss() bool {
	w := n.w
	return slices.ContainsFunc(w.nodes[1:], func(n *node) bool {
		return n.disk == nil && n.incarnations > 0 &&
			(n.p == nil || n.incarnations > 1 && w.now < n.started+recoveryTime)
	})
}

// anyCut reports whether any link is cut.
func (n *network) anyCut() bool {
	return slices.ContainsFunc(n.cuts, func(from []int) bool { return slices.Max(from) > 0 })
}

// oneWay reports whether none of the links is cut in both directions.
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

// updateHealth records whether the node is unhealthy. A node keeps counting as unhealthy for recoveryTime afterward, so
// that it can recover and the other nodes can notice.
func (n *node) updateHealth() {
	w := n.w
	if n.p == nil || !n.p.serving() || w.net.isCut(n.number, 0) || w.net.isCut(0, n.number) ||
		w.control.topo.Member(n.number).State != topology.Up {
		n.unhealthyUntil = w.now + recoveryTime
	}
}

// mayFail reports whether a fault may hit this node now. With disks, faults may hit any node. Otherwise they hit one
// node at a time, because concurrent failures could lose data.
func (n *node) mayFail() bool {
	if n.disk != nil && !n.w.opts.Replicated {
		return true
	}
	if n.w.opts.RealCatalog { // The next node may fail as soon as all shards are fully replicated again.
		return n.w.healed() && !slices.ContainsFunc(n.w.nodes[1:], func(other *node) bool {
			return !other.p.reachesQuorum() || !other.p.lease.Valid(other.monotonic()+catalog.LeaseDuration/2)
		})
	}
	for _, other := range n.w.nodes[1:] {
		if other != n && n.w.now < other.unhealthyUntil {
			return false
		}
	}
	n.unhealthyUntil = max(n.unhealthyUntil, n.w.now+recoveryTime)
	return true
}

// randomLinks returns links to cut: either one direction of one link, or all links of one node in one or both
// directions, possibly including its link to the control plane.
func (w *World) randomLinks() (links [][2]topology.MemberNumber) {
	a := w.randomNode().number
	if w.rng.IntN(3) == 0 {
		b := topology.MemberNumber(w.rng.IntN(w.opts.Nodes + 1))
		return [][2]topology.MemberNumber{{a, b}}
	}
	direction, last := w.rng.IntN(3), topology.MemberNumber(w.opts.Nodes)
	for b := topology.MemberNumber(w.rng.IntN(2)); b <= last; b++ {
		if b != a && direction != 1 {
			links = append(links, [2]topology.MemberNumber{a, b})
		}
		if b != a && direction != 0 {
			links = append(links, [2]topology.MemberNumber{b, a})
		}
	}
	return links
}

// sendOnce delivers a message at most once. It is for messages that have no response and must not be duplicated.
func (n *network) sendOnce(from, to topology.MemberNumber, deliver func()) {
	if n.w.chance(n.w.opts.Faults.Drop) {
		return
	}
	n.w.after(n.w.delay(), func() { n.arrive(from, to, deliver) })
}
