package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
)

// In worlds with three copies two nodes fail within five seconds: any one, and then its heir, the catalog's leader or any other. Nothing
// may be lost then. A link that breaks meanwhile is a third failure, which may cost a copy, and so is a partner that is dropped as it is too far behind. After that the second node only stands still.

const (
	maxSecondFailureDelay = 5000 // between the two failures
	// soonMost is how long after a takeover an heir fails that is to fail soon. That is before or after it has heard of it.
	maxPromotedFailureDelay = 150
)

// How the second node is chosen, and when it fails.
const (
	anyLater = iota
	leaderLater
	promotedLater
	promotedSoon    // after the catalog has made it that
	promotedSharing // while it asks a holder
	numTargets
)

// double is a failure that another one is to follow.
type doubleFailure struct {
	first      *process
	promoted   *process // nil: there is none yet
	target     int
	linkFaults int // what harmed returned at the first failure
}

// harmed counts the faults of links.
func (w *World) linkFaults() int { return w.Stats.Cuts + w.Stats.BrokenLinks + w.Stats.TooSlow }

// strikeTwice lets a node fail, and another one after it.
func (w *World) startDoubleFailure() {
	c, n := w.control.catalog, w.randomNode()
	if c.doubleFailure != nil || w.net.anyCut() || !n.mayFail() {
		return
	}
	d := &doubleFailure{first: n.p, target: w.rng.IntN(numTargets), linkFaults: w.linkFaults()}
	c.doubleFailure = d
	n.crashOrPause(true)
	ms := int64(maxSecondFailureDelay)
	if d.target <= promotedLater {
		ms = w.rng.Int64N(maxSecondFailureDelay)
	}
	w.after(ms, d.failSecond)
}

// knock makes a node crash, if it may, or stand still.
func (n *node) crashOrPause(mayCrash bool) {
	if w := n.w; mayCrash && w.rng.IntN(4) > 0 {
		n.crash(w.between(50, maxDowntime))
	} else {
		w.Stats.Pauses++
		n.pause(w.between(50, maxPause))
	}
}

// named tells that the catalog has made a process the heir of another one.
func (w *World) onPromotion(was, successor *process) {
	if d := w.control.catalog.doubleFailure; d != nil && d.first == was {
		if d.promoted = successor; d.target == promotedSoon {
			w.after(w.rng.Int64N(maxPromotedFailureDelay), d.failSecond)
		}
	}
}

// sharing tells that an heir asks a holder.
func (w *World) onShareRequest(successor *process) {
	if d := w.control.catalog.doubleFailure; d != nil && d.promoted == successor && d.target == promotedSharing {
		w.after(w.rng.Int64N(4*maxFastDelay), d.failSecond)
	}
}

// strike is the second failure.
func (d *doubleFailure) failSecond() {
	w := d.first.w
	c := w.control.catalog
	if c.doubleFailure != d {
		return
	}
	c.doubleFailure = nil
	p := w.randomNode().p
	switch {
	case d.target == leaderLater:
		p = c.leader.p
	case d.target == anyLater:
	case d.promoted != nil:
		p = d.promoted
	default: // the one that most likely will be
		p = w.nodes[int(d.first.number)%w.o.Nodes+1].p
	}
	if w.faultsStopped || p == nil || p.dead || p == d.first {
		return
	}
	if w.Stats.SecondFailures++; p == d.promoted {
		w.Stats.PromotedFailures++
	}
	if p == c.leader.p {
		w.Stats.LeaderFailures++
	}
	w.trace("node %d is the second to fail", p.number)
	p.node.crashOrPause(w.linkFaults() == d.linkFaults)
}

// copiesWanted is how many processes are to have each shard's data.
func (o *Options) replicationFactor() int {
	switch {
	case o.Faults.DoubleFailure > 0:
		return 3
	case o.Replicated:
		return 2
	}
	return 1
}

// inRing tells whether a member has its copies. Three of them must be where placement wants them, and nowhere else. Until all members have that again
// after a failure, an heir may have no holder: see ARCHITECTURE.md.
func hasPlacedReplicas(d *topology.Topology, m *topology.Member) bool {
	if d.ReplicationFactor < 3 {
		return m.InSync[0].Member != 0
	}
	wanted := placement.Replicas(d.Members, m.Number, d.ReplicationFactor-1)
	return m.InSync[d.ReplicationFactor-1].Member == 0 && len(wanted) == d.ReplicationFactor-1 &&
		!slices.ContainsFunc(wanted, func(n topology.MemberNumber) bool { return !m.HasInSyncReplica(d.Member(n)) })
}

// lacking tells whether a partner is not known to have a shard that its owner has taken over.
func lacksPromotedShard(d *topology.Topology, at topology.Replica) bool {
	return slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool { return a.Primary == d.Self && !a.ReplicatedOn(at.IncarnationID) })
}
