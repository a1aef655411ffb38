package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// controlPlane is a simplified stand-in for the catalog that never fails. It receives the nodes' heartbeats over the
// network, declares nodes down and assigns shards. A published topology reaches each node after an independent random
// delay.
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
func (cp *controlPlane) bootstrap() {
	cp.topo = topology.Topology{Slots: cp.w.opts.Setup.slots, Epoch: 1, ClusterVersion: catalog.ClusterVersion,
		Assignments: make([]topology.Assignment, cp.w.opts.Setup.shards)}
	cp.acked, cp.processes = make([]int64, len(cp.w.nodes)), map[topology.IncarnationID]*process{}
	for _, n := range cp.w.nodes[1:] {
		cp.topo.Members = append(cp.topo.Members, topology.Member{Number: n.number, Incarnation: n.p.incarnation,
			IncarnationID: cp.nextIncarnation(), Capabilities: topology.Capabilities{DiskID: n.p.dataDirID()}})
		cp.acked[n.number], cp.processes[cp.lastIncarnation] = cp.w.now, n.p
	}
	for i := range cp.topo.Assignments {
		cp.topo.Assignments[i] = topology.Assignment{
			Primary: topology.MemberNumber(1 + i%cp.w.opts.Nodes), Epoch: 1, SinceEpoch: 1,
		}
	}
	if cp.w.opts.RealCatalog {
		cp.catalog = newRealCatalog(cp.w)
	}
	for _, n := range cp.w.nodes[1:] {
		for _, other := range cp.w.nodes[1:] {
			if n != other {
				n.p.connect(other.p)
			}
		}
		n.p.applyTopology(cp.topologyFor(n.number))
		n.p.lease.Acked(n.p.nextHeartbeat(), cp.topo.Epoch)
		if cp.w.opts.Replicated || cp.w.opts.RealCatalog {
			n.p.log.Flush() // Tell the node's replica or disk which shards it holds.
			n.p.driver.bootstrap()
		}
	}
}

func (cp *controlPlane) nextIncarnation() topology.IncarnationID {
	cp.lastIncarnation++
	cp.topo.LastIncarnationID = cp.lastIncarnation
	return cp.lastIncarnation
}

// topologyFor returns the topology as node n sees it.
func (cp *controlPlane) topologyFor(n topology.MemberNumber) *topology.Topology {
	topo := cp.topo
	topo.Self, topo.Members, topo.Assignments = n, slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	return &topo
}

// publish advances the epoch and sends the new topology to all nodes.
func (cp *controlPlane) publish() {
	cp.topo.Epoch++
	cp.broadcast()
}

func (cp *controlPlane) broadcast() {
	for _, n := range cp.w.machines() {
		if n.p != nil {
			cp.sendTopology(n.p, cp.topologyFor(n.number), cp.lag())
		}
	}
}

// lag returns a random delay for the delivery of a topology, in milliseconds.
func (cp *controlPlane) lag() int64 {
	if cp.w.chance(cp.w.opts.Faults.Lag) {
		cp.w.Stats.Late++
		return cp.w.between(0, 2000)
	}
	return cp.w.between(1, 100)
}

func (cp *controlPlane) sendTopology(p *process, topo *topology.Topology, ms int64) {
	cp.w.after(ms, func() {
		switch {
		case p.dead:
		case cp.w.net.isCut(0, p.number), p.isolated():
			cp.sendTopology(p, topo, cp.w.between(20, 200))
		default:
			p.run(func() { p.applyTopology(topo) })
		}
	})
}

// heartbeat handles a heartbeat from p and responds to it.
func (cp *controlPlane) heartbeat(p *process, seq uint64) {
	m := cp.topo.Member(p.number)
	switch {
	case cp.catalog != nil:
		cp.catalog.heartbeat(p, seq)
		return
	case p.superseded:
		cp.w.net.send(0, p.number, func() { p.run(func() { p.node.crash(cp.w.delay()) }) }) // The node restarts.
		return
	case p.incarnation < m.Incarnation:
		return // The heartbeat is from a previous incarnation.
	case p.incarnation > m.Incarnation:
		cp.join(m, p)
		return
	case m.State == topology.Down:
		cp.w.Stats.Ups++
		cp.w.trace("node %d is up", p.number)
		m.State, m.Since, cp.acked[p.number] = topology.Up, cp.w.now, cp.w.now
		cp.publish()
		return
	}
	cp.acked[p.number] = cp.w.now
	epoch := cp.topo.Epoch
	cp.w.net.send(0, p.number, func() {
		p.run(func() { p.updateLease(func(l *catalog.Lease) { l.Acked(seq, epoch) }) })
	})
}

// join readmits a node whose process has restarted. Its shards are empty unless its disk holds their data.
func (cp *controlPlane) join(m *topology.Member, p *process) {
	if cp.w.opts.Replicated && m.Incarnation != 0 {
		cp.failOver(m) // Its previous process has exited.
	}
	cp.w.trace("node %d rejoins", p.number)
	if m.DiskID != 0 {
		cp.topo.PreviousIncarnations = append(slices.Clone(cp.topo.PreviousIncarnations),
			topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number})
	}
	m.IncarnationID = cp.nextIncarnation()
	cp.processes[m.IncarnationID] = p
	m.Incarnation, m.State, m.Since = p.incarnation, topology.Up, cp.w.now
	cp.acked[p.number] = cp.w.now
	for i := range cp.topo.Assignments {
		assigned := &cp.topo.Assignments[i]
		if assigned.Primary == p.number || assigned.MoveTarget == p.number {
			assigned.MoveTarget, assigned.MoveID = 0, 0
		}
		if assigned.Primary == p.number {
			if assigned.Epoch++; !p.hasShard(i, assigned) {
				assigned.SinceEpoch, assigned.SourceMoveID, assigned.LostAt, assigned.PromotedFrom =
					assigned.Epoch, 0, cp.w.now, 0
			}
		}
	}
	cp.publish()
}

// tick declares a node down if its heartbeat is overdue, and starts its failover.
func (cp *controlPlane) tick() {
	if cp.catalog != nil {
		cp.catalog.tick()
		return
	}
	for i := range cp.topo.Members {
		m := &cp.topo.Members[i]
		if m.State == topology.Up && cp.w.now-cp.acked[m.Number] >= catalog.DownAfter {
			cp.w.Stats.Downs++
			cp.w.trace("node %d is down", m.Number)
			m.State, m.Since = topology.Down, cp.w.now
			cp.publish()
		}
		if cp.w.opts.Replicated && m.State == topology.Down && m.Incarnation != 0 {
			cp.failOver(m)
		}
	}
	if cp.w.opts.Replicated {
		cp.assignReplicas()
	}
}

// unsettled reports whether a shard is moving, a node is down, or a node's latest incarnation has not joined yet.
func (cp *controlPlane) unsettled() bool {
	for i := range cp.topo.Assignments {
		if cp.topo.Assignments[i].MoveTarget != 0 {
			return true
		}
	}
	for _, m := range cp.topo.Members {
		if n := cp.w.nodes[m.Number]; m.State != topology.Up || n.p == nil || n.p.incarnation != m.Incarnation {
			return true
		}
	}
	return false
}

// startMove tries to start moving a random shard to a random node.
func (cp *controlPlane) startMove() {
	i := cp.w.rng.IntN(len(cp.topo.Assignments))
	to := cp.w.randomNode().number
	assigned := &cp.topo.Assignments[i]
	from := cp.topo.Member(assigned.Primary)
	if cp.switchover != nil || to == assigned.Primary || assigned.MoveTarget != 0 ||
		cp.topo.Member(to).State != topology.Up || from.State != topology.Up {
		return
	}
	if cp.w.opts.Faults.DoubleFailure > 0 &&
		cp.catalog.state.MoveReducesReplication(cp.catalog.state.ByNumber(from.Number), cp.catalog.state.ByNumber(to)) {
		// Production also refuses such a move. Worlds without double failures can allow it, because there no node fails
		// until all shards are fully replicated.
		return
	}
	if cp.catalog != nil {
		cp.catalog.commit(catalog.NewMoveBegin(i, assigned.Epoch, memberID(to)))
		return
	}
	cp.w.Stats.Moves++
	cp.moves++
	assigned.MoveTarget, assigned.MoveID = to, cp.moves
	cp.publish()
}

// proposeMoveEnd asks the catalog to commit or abort a move.
func (cp *controlPlane) proposeMoveEnd(p *process, m *move, commit bool) {
	switch {
	case cp.catalog == nil:
		cp.w.net.send(p.number, 0, func() { cp.endMove(m.shard, m.id, commit) })
	case commit:
		cp.catalog.propose(p, catalog.NewMoveCommit(m.shard, m.id), nil)
	default:
		cp.catalog.propose(p, catalog.NewMoveAbort(m.shard, m.id), nil)
	}
}

// endMove commits or aborts a move, and reports whether that had any effect.
func (cp *controlPlane) endMove(shard int, move uint64, commit bool) bool {
	assigned := &cp.topo.Assignments[shard]
	if assigned.MoveTarget == 0 || assigned.MoveID != move ||
		commit && cp.topo.Member(assigned.MoveTarget).State == topology.Down {
		return false
	}
	if commit {
		cp.w.Stats.Moved++
		assigned.Primary = assigned.MoveTarget
		assigned.Epoch++
		assigned.SinceEpoch, assigned.SourceMoveID, assigned.PromotedFrom = assigned.Epoch, move, 0
	}
	assigned.MoveTarget, assigned.MoveID = 0, 0
	cp.publish()
	return true
}
