package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// arbiter stands for the catalog: it never fails, hears the heartbeats of nodes over
// the network, says who is down, and where shards are. Its directories reach nodes
// late, and each at its own time.
type controlPlane struct {
	w               *World
	topo            topology.Topology
	acked           []int64 // by number: when a heartbeat was acknowledged last
	moves           uint64
	lastIncarnation topology.IncarnationID
	processes       map[topology.IncarnationID]*process // all that there were
	catalog         *realCatalog                        // what stands behind it in a whole world, else nil
	switchover      *simpleSwitchover                   // that is under way, nil: none
}

// found makes the cluster of all nodes, with the shards spread evenly.
func (a *controlPlane) bootstrap() {
	a.topo = topology.Topology{Slots: a.w.o.Setup.slots, Epoch: 1, ClusterVersion: catalog.ClusterVersion, Assignments: make([]topology.Assignment, a.w.o.Setup.shards)}
	a.acked, a.processes = make([]int64, len(a.w.nodes)), map[topology.IncarnationID]*process{}
	for _, n := range a.w.nodes[1:] {
		a.topo.Members = append(a.topo.Members, topology.Member{Number: n.number, Incarnation: n.p.incarnation, IncarnationID: a.nextIncarnation(), Capabilities: topology.Capabilities{DiskID: n.p.dataDirID()}})
		a.acked[n.number], a.processes[a.lastIncarnation] = a.w.now, n.p
	}
	for i := range a.topo.Assignments {
		a.topo.Assignments[i] = topology.Assignment{Primary: topology.MemberNumber(1 + i%a.w.o.Nodes), Epoch: 1, SinceEpoch: 1}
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
			n.p.log.Flush() // else its partner, or its disk, would not know of its shards
			n.p.driver.bootstrap()
		}
	}
}

func (a *controlPlane) nextIncarnation() topology.IncarnationID {
	a.lastIncarnation++
	a.topo.LastIncarnationID = a.lastIncarnation
	return a.lastIncarnation
}

// copyFor returns the directory as a node gets it.
func (a *controlPlane) topologyFor(n topology.MemberNumber) *topology.Topology {
	d := a.topo
	d.Self, d.Members, d.Assignments = n, slices.Clone(d.Members), slices.Clone(d.Assignments)
	return &d
}

// changed makes a new directory known.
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

// lag is how late a directory reaches a node.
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

// heartbeat takes one of a process, and answers it.
func (a *controlPlane) heartbeat(p *process, seq uint64) {
	m := a.topo.Member(p.number)
	switch {
	case a.catalog != nil:
		a.catalog.heartbeat(p, seq)
		return
	case p.superseded:
		a.w.net.send(0, p.number, func() { p.run(func() { p.node.crash(a.w.delay()) }) }) // it starts anew
		return
	case p.incarnation < m.Incarnation:
		return // a process that is gone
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

// join takes a node back whose process was started again: its shards are empty, but for what its disk has.
func (a *controlPlane) join(m *topology.Member, p *process) {
	if a.w.o.Replicated && m.Incarnation != 0 {
		a.failOver(m) // whose last process has ended
	}
	a.w.trace("node %d joins again", p.number)
	if m.DiskID != 0 {
		a.topo.PreviousIncarnations = append(slices.Clone(a.topo.PreviousIncarnations), topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number})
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
				assigned.SinceEpoch, assigned.SourceMoveID, assigned.LostAt, assigned.PromotedFrom = assigned.Epoch, 0, a.w.now, 0
			}
		}
	}
	a.publish()
}

// tick finds out who is down.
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

// unsettled tells that a shard moves, or a node is not up or not in its newest
// incarnation.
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

// move begins to move a shard.
func (a *controlPlane) startMove() {
	i := a.w.rng.IntN(len(a.topo.Assignments))
	to := a.w.randomNode().number
	assigned := &a.topo.Assignments[i]
	from := a.topo.Member(assigned.Primary)
	if a.switchover != nil || to == assigned.Primary || assigned.MoveTarget != 0 || a.topo.Member(to).State != topology.Up || from.State != topology.Up {
		return
	}
	if a.w.o.Faults.DoubleFailure > 0 && a.catalog.state.MoveReducesReplication(a.catalog.state.ByNumber(from.Number), a.catalog.state.ByNumber(to)) {
		return // as in the product; in other worlds no node fails before all have their copies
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

// end asks for the switch to the target of a move, or to give the move up.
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

// endMove is the switch to the target of a move, or gives the move up.
func (a *controlPlane) endMove(shard int, move uint64, commit bool) bool {
	assigned := &a.topo.Assignments[shard]
	if assigned.MoveTarget == 0 || assigned.MoveID != move || commit && a.topo.Member(assigned.MoveTarget).State == topology.Down {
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
