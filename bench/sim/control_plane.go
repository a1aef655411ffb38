package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// controlPlane stands in for the catalog. It never fails. It receives the nodes' heartbeats over the network, declares
// nodes down and assigns shards. Each topology that it publishes reaches each node after a separate delay.
type controlPlane struct {
	w               *World
	topo            topology.Topology
	acked           []int64 // time of the last acknowledged heartbeat, by member number
	moves           uint64
	lastIncarnation topology.IncarnationID
	processes       map[topology.IncarnationID]*process // every process that has ever joined
	// catalog makes the decisions if Options.RealCatalog is set, and is nil otherwise.
	catalog    *realCatalog
	switchover *simpleSwitchover // the switchover in progress, or nil
}

// bootstrap creates a cluster of all nodes, with the shards spread evenly.
func (a *controlPlane) bootstrap() {
	a.topo = topology.Topology{Slots: a.w.o.Setup.slots, Epoch: 1, ClusterVersion: catalog.ClusterVersion,
		Assignments: make([]topology.Assignment, a.w.o.Setup.shards)}
	a.acked, a.processes = make([]int64, len(a.w.nodes)), map[topology.IncarnationID]*process{}
	for _, n := range a.w.nodes[1:] {
		a.topo.Members = append(a.topo.Members, topology.Member{Number: n.number, Incarnation: n.p.incarnation,
			IncarnationID: a.nextIncarnation(), Capabilities: topology.Capabilities{DiskID: n.p.dataDirID()}})
		a.acked[n.number], a.processes[a.lastIncarnation] = a.w.now, n.p
	}
	for i := range a.topo.Assignments {
		a.topo.Assignments[i] = topology.Assignment{
			Primary: topology.MemberNumber(1 + i%a.w.o.Nodes), Epoch: 1, SinceEpoch: 1,
		}
	}
	if a.w.o.RealCatalog {
		a.catalog = newRealCatalog(a.w)
	}
	for _, n := range a.w.nodes[1:] {
		for _, o := range a.w.nodes[1:] {
			if n != o {
				n.p.connect(o.p)
			}
		}
		n.p.applyTopology(a.topologyFor(n.number))
		n.p.lease.Acked(n.p.nextHeartbeat(), a.topo.Epoch)
		if a.w.o.Replicated || a.w.o.RealCatalog {
			n.p.log.Flush() // Otherwise its replica or its disk would not know about its shards.
			n.p.driver.bootstrap()
		}
	}
}

func (a *controlPlane) nextIncarnation() topology.IncarnationID {
	a.lastIncarnation++
	a.topo.LastIncarnationID = a.lastIncarnation
	return a.lastIncarnation
}

// topologyFor returns the topology as node n sees it.
func (a *controlPlane) topologyFor(n topology.MemberNumber) *topology.Topology {
	d := a.topo
	d.Self, d.Members, d.Assignments = n, slices.Clone(d.Members), slices.Clone(d.Assignments)
	return &d
}

// publish advances the epoch and sends the new topology to all nodes.
func (a *controlPlane) publish() {
	a.topo.Epoch++
	a.broadcast()
}

func (a *controlPlane) broadcast() {
	for _, n := range a.w.machines() {
		if n.p != nil {
			a.sendTopology(n.p, a.topologyFor(n.number), a.lag())
		}
	}
}

// lag returns a random delay for the delivery of a topology, in milliseconds.
func (a *controlPlane) lag() int64 {
	if a.w.chance(a.w.o.Faults.Lag) {
		a.w.Stats.Late++
		return a.w.between(0, 2000)
	}
	return a.w.between(1, 100)
}

func (a *controlPlane) sendTopology(p *process, d *topology.Topology, ms int64) {
	a.w.after(ms, func() {
		switch {
		case p.dead:
		case a.w.net.isCut(0, p.number), p.isolated():
			a.sendTopology(p, d, a.w.between(20, 200))
		default:
			p.run(func() { p.applyTopology(d) })
		}
	})
}

// heartbeat handles a heartbeat from p and responds to it.
func (a *controlPlane) heartbeat(p *process, seq uint64) {
	m := a.topo.Member(p.number)
	switch {
	case a.catalog != nil:
		a.catalog.heartbeat(p, seq)
		return
	case p.superseded:
		a.w.net.send(0, p.number, func() { p.run(func() { p.node.crash(a.w.delay()) }) }) // The node restarts.
		return
	case p.incarnation < m.Incarnation:
		return // The heartbeat is from a previous incarnation.
	case p.incarnation > m.Incarnation:
		a.join(m, p)
		return
	case m.State == topology.Down:
		a.w.Stats.Ups++
		a.w.trace("node %d is up", p.number)
		m.State, m.Since, a.acked[p.number] = topology.Up, a.w.now, a.w.now
		a.publish()
		return
	}
	a.acked[p.number] = a.w.now
	epoch := a.topo.Epoch
	a.w.net.send(0, p.number, func() {
		p.run(func() { p.renew(func(l *catalog.Lease) { l.Acked(seq, epoch) }) })
	})
}

// join readmits a node whose process has restarted. Its shards are empty unless its disk holds their data.
func (a *controlPlane) join(m *topology.Member, p *process) {
	if a.w.o.Replicated && m.Incarnation != 0 {
		a.failOver(m) // Its previous process has exited.
	}
	a.w.trace("node %d rejoins", p.number)
	if m.DiskID != 0 {
		a.topo.PreviousIncarnations = append(slices.Clone(a.topo.PreviousIncarnations),
			topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number})
	}
	m.IncarnationID = a.nextIncarnation()
	a.processes[m.IncarnationID] = p
	m.Incarnation, m.State, m.Since = p.incarnation, topology.Up, a.w.now
	a.acked[p.number] = a.w.now
	for i := range a.topo.Assignments {
		assigned := &a.topo.Assignments[i]
		if assigned.Primary == p.number || assigned.MoveTarget == p.number {
			assigned.MoveTarget, assigned.MoveID = 0, 0
		}
		if assigned.Primary == p.number {
			if assigned.Epoch++; !p.hasShard(i, assigned) {
				assigned.SinceEpoch, assigned.SourceMoveID, assigned.LostAt, assigned.PromotedFrom =
					assigned.Epoch, 0, a.w.now, 0
			}
		}
	}
	a.publish()
}

// tick declares nodes down whose heartbeats are overdue, and starts their failovers.
func (a *controlPlane) tick() {
	if a.catalog != nil {
		a.catalog.tick()
		return
	}
	for i := range a.topo.Members {
		m := &a.topo.Members[i]
		if m.State == topology.Up && a.w.now-a.acked[m.Number] >= catalog.DownAfter {
			a.w.Stats.Downs++
			a.w.trace("node %d is down", m.Number)
			m.State, m.Since = topology.Down, a.w.now
			a.publish()
		}
		if a.w.o.Replicated && m.State == topology.Down && m.Incarnation != 0 {
			a.failOver(m)
		}
	}
	if a.w.o.Replicated {
		a.assignReplicas()
	}
}

// unsettled reports whether a shard is moving, a node is down, or a node's latest incarnation has not joined yet.
func (a *controlPlane) unsettled() bool {
	for i := range a.topo.Assignments {
		if a.topo.Assignments[i].MoveTarget != 0 {
			return true
		}
	}
	for _, m := range a.topo.Members {
		if n := a.w.nodes[m.Number]; m.State != topology.Up || n.p == nil || n.p.incarnation != m.Incarnation {
			return true
		}
	}
	return false
}

// startMove tries to start moving a random shard to a random node.
func (a *controlPlane) startMove() {
	i := a.w.rng.IntN(len(a.topo.Assignments))
	to := a.w.randomNode().number
	assigned := &a.topo.Assignments[i]
	from := a.topo.Member(assigned.Primary)
	if a.switchover != nil || to == assigned.Primary || assigned.MoveTarget != 0 ||
		a.topo.Member(to).State != topology.Up || from.State != topology.Up {
		return
	}
	if a.w.o.Faults.DoubleFailure > 0 &&
		a.catalog.state.MoveReducesReplication(a.catalog.state.ByNumber(from.Number), a.catalog.state.ByNumber(to)) {
		// Production refuses such a move too. In other worlds, no node fails until all shards are fully replicated.
		return
	}
	if a.catalog != nil {
		a.catalog.commit(catalog.NewMoveBegin(i, assigned.Epoch, memberID(to)))
		return
	}
	a.w.Stats.Moves++
	a.moves++
	assigned.MoveTarget, assigned.MoveID = to, a.moves
	a.publish()
}

// proposeMoveEnd asks the catalog to commit or abort a move.
func (a *controlPlane) proposeMoveEnd(p *process, m *move, commit bool) {
	switch {
	case a.catalog == nil:
		a.w.net.send(p.number, 0, func() { a.endMove(m.shard, m.id, commit) })
	case commit:
		a.catalog.propose(p, catalog.NewMoveCommit(m.shard, m.id), nil)
	default:
		a.catalog.propose(p, catalog.NewMoveAbort(m.shard, m.id), nil)
	}
}

// endMove commits or aborts a move, and reports whether that had any effect.
func (a *controlPlane) endMove(shard int, move uint64, commit bool) bool {
	assigned := &a.topo.Assignments[shard]
	if assigned.MoveTarget == 0 || assigned.MoveID != move ||
		commit && a.topo.Member(assigned.MoveTarget).State == topology.Down {
		return false
	}
	if commit {
		a.w.Stats.Moved++
		assigned.Primary = assigned.MoveTarget
		assigned.Epoch++
		assigned.SinceEpoch, assigned.SourceMoveID, assigned.PromotedFrom = assigned.Epoch, move, 0
	}
	assigned.MoveTarget, assigned.MoveID = 0, 0
	a.publish()
	return true
}
