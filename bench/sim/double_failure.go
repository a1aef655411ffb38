package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
)

// In worlds with a replication factor of 3, two nodes fail within five seconds. The first is a random node. The second
// is the node promoted in its place, the catalog's leader, or another random node. No data may be lost. A link that
// breaks between the two failures may cost a replica, and so may a lagging replica's removal. Either would amount to a
// third failure, so in that case the second node is paused instead of crashed.

const (
	maxSecondFailureDelay = 5000 // the longest time between the two failures, in milliseconds
	// maxPromotedFailureDelay is the longest time, in milliseconds, between a failover and the second failure when the
	// target is failPromotedEarly. The promoted node may or may not have learned of its promotion by then.
	maxPromotedFailureDelay = 150
)

// Values of doubleFailure.target, which selects the second node to fail and the time of its failure.
const (
	failRandomNode = iota
	failLeader
	failPromoted
	failPromotedEarly    // the promoted node, just after the catalog has promoted it
	failPromotedMidQuery // the promoted node, while it is querying a surviving replica
	numTargets
)

// doubleFailure tracks a node failure whose follow-up failure is still pending.
type doubleFailure struct {
	first      *process
	promoted   *process // nil until the failover
	target     int
	linkFaults int // the result of World.linkFaults at the first failure
}

// linkFaults returns the number of link faults so far.
func (w *World) linkFaults() int { return w.Stats.Cuts + w.Stats.BrokenLinks + w.Stats.TooSlow }

// startDoubleFailure fails one node and schedules the failure of another.
func (w *World) startDoubleFailure() {
	c, n := w.control.catalog, w.randomNode()
	if c.doubleFailure != nil || w.net.anyCut() || !n.mayFail() {
		return
	}
	d := &doubleFailure{first: n.p, target: w.rng.IntN(numTargets), linkFaults: w.linkFaults()}
	c.doubleFailure = d
	n.crashOrPause(true)
	ms := int64(maxSecondFailureDelay)
	if d.target <= failPromoted {
		ms = w.rng.Int64N(maxSecondFailureDelay)
	}
	w.after(ms, d.failSecond)
}

// crashOrPause crashes or pauses the node. If mayCrash is set, it crashes the node three times out of four. Otherwise
// it always pauses it.
func (n *node) crashOrPause(mayCrash bool) {
	if w := n.w; mayCrash && w.rng.IntN(4) > 0 {
		n.crash(w.between(50, maxDowntime))
	} else {
		w.Stats.Pauses++
		n.pause(w.between(50, maxPause))
	}
}

// onPromotion is called when the catalog has promoted successor in place of failed.
func (w *World) onPromotion(failed, successor *process) {
	if d := w.control.catalog.doubleFailure; d != nil && d.first == failed {
		if d.promoted = successor; d.target == failPromotedEarly {
			w.after(w.rng.Int64N(maxPromotedFailureDelay), d.failSecond)
		}
	}
}

// onShareRequest is called when a promoted process queries a surviving replica.
func (w *World) onShareRequest(successor *process) {
	if d := w.control.catalog.doubleFailure; d != nil && d.promoted == successor && d.target == failPromotedMidQuery {
		w.after(w.rng.Int64N(4*maxFastDelay), d.failSecond)
	}
}

// failSecond injects the second failure.
func (d *doubleFailure) failSecond() {
	w := d.first.w
	c := w.control.catalog
	if c.doubleFailure != d {
		return
	}
	c.doubleFailure = nil
	p := w.randomNode().p
	switch {
	case d.target == failLeader:
		p = c.leader.p
	case d.target == failRandomNode:
	case d.promoted != nil:
		p = d.promoted
	default: // Pick the node that is most likely to be promoted.
		p = w.nodes[int(d.first.number)%w.opts.Nodes+1].p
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

// replicationFactor returns how many processes should hold each shard, including the primary.
func (o *Options) replicationFactor() int {
	switch {
	case o.Faults.DoubleFailure > 0:
		return 3
	case o.Replicated:
		return 2
	}
	return 1
}

// hasPlacedReplicas reports whether a member has all of its replicas. With a replication factor of 3, the replicas must
// also be on the nodes that package placement chose. After a failure, a promoted node may have no surviving replica
// until this is true for every member again.
func hasPlacedReplicas(topo *topology.Topology, m *topology.Member) bool {
	if topo.ReplicationFactor < 3 {
		return m.InSync[0].Member != 0
	}
	wanted := placement.Replicas(topo.Members, m.Number, topo.ReplicationFactor-1)
	return m.InSync[topo.ReplicationFactor-1].Member == 0 && len(wanted) == topo.ReplicationFactor-1 &&
		!slices.ContainsFunc(wanted, func(n topology.MemberNumber) bool { return !m.HasInSyncReplica(topo.Member(n)) })
}

// lacksPromotedShard reports whether the local node is the primary of a shard that replica ref is not known to hold.
func lacksPromotedShard(topo *topology.Topology, ref topology.Replica) bool {
	return slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
		return a.Primary == topo.Self && !a.ReplicatedOn(ref.IncarnationID)
	})
}
