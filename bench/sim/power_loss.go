package sim

import (
	"context"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/recovery"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// In worlds with blackouts nothing is synced but for marks. Each process has a marks.Node, and the catalog's leader takes them
// through the steps of marks.Lead. A blackout leaves of each disk what was synced and some of the rest, torn anywhere. Nodes come back in any
// order, and go back to the last mark.

const (
	recoveryPointInterval = 500
	recoveryPointHold     = 100 * time.Millisecond
)

// marked is a process as its marks.Node knows it.
type recoveryDisk struct{ p *process }

func (p *process) newRecoveryNode() *recovery.Node {
	return &recovery.Node{Log: p.log, Disk: recoveryDisk{p}, Boot: p.node.boot, After: func(d time.Duration, f func()) {
		p.after(d.Milliseconds(), func() {
			f()
			p.release()
		})
	}}
}

// Marked implements marks.Disk.
func (recoveryDisk) RecoveryPointsEnabled() bool { return true }

// Ready implements marks.Disk.
func (m recoveryDisk) Ready(process topology.IncarnationID, layout uint64) bool {
	d := m.p.env.Topology.Load()
	return m.p.joined() && d.LocalMember().IncarnationID == process && d.LayoutVersion() == layout
}

// Keep implements marks.Disk.
func (m recoveryDisk) SyncTo(context.Context, *catalog.RecoveryPoint) (bool, error) {
	m.p.log.Flush()
	return false, m.p.store.Sync()
}

// marking is an attempt to make a mark.
type recoveryRound struct {
	c       *realCatalog
	by      *process
	nodes   []topology.Member
	request recovery.Request
	began   int64
}

// mark begins an attempt, if there is a leader.
func (c *realCatalog) startRecoveryPoint() {
	w, d := c.w, &c.w.control.topo
	m := &recoveryRound{c: c, by: c.leader.p, began: w.now, request: recovery.Request{Round: w.rng.Uint64(), Hold: recoveryPointHold}}
	m.nodes = slices.DeleteFunc(slices.Clone(d.Members), func(m topology.Member) bool { return m.State == topology.Down })
	m.request.Mark = catalog.RecoveryPoint{Number: c.state.LastRecoveryPoint().Number, LayoutVersion: d.LayoutVersion()}
	if m.by.reachesQuorum() && len(m.nodes) > 1 {
		m.broadcast(recovery.StepProbe)
	}
}

// ask asks all nodes for a step. The attempt goes on if all answer, and none with an error.
func (m *recoveryRound) broadcast(step int) {
	w, positions, left := m.c.w, make([]catalog.LogPosition, len(m.nodes)), len(m.nodes)
	for i, member := range m.nodes {
		p, r := w.control.processes[member.IncarnationID], m.request
		if r.Step, r.To = step, member.IncarnationID; p == nil {
			return
		}
		runRemotely(m.by, p, p.driver.job(func() {
			a, err := p.recoveryPoints.Handle(context.Background(), r)
			if p.release(); err != nil {
				return
			}
			runRemotely(p, m.by, func() {
				positions[i] = catalog.LogPosition{IncarnationID: member.IncarnationID, Position: a.Position, BootID: a.Boot}
				if left--; left == 0 {
					m.onResponses(step, positions)
				}
			})
		}))
	}
}

// remote runs f in another process, once or never.
func runRemotely(from, to *process, f func()) {
	w := from.w
	ms := w.rng.Int64N(recoveryPointHold.Milliseconds() / 2) // so that much happens between the steps of two nodes
	if w.chance(w.o.Faults.Slow) {
		ms = w.rng.Int64N(maxSlowDelay)
	}
	w.after(ms, func() { w.net.sendOnce(from.number, to.number, func() { to.run(f) }) })
}

func (m *recoveryRound) onResponses(step int, positions []catalog.LogPosition) {
	switch step {
	case recovery.StepProbe:
		m.broadcast(recovery.StepHold)
	case recovery.StepHold:
		m.request.Mark.Positions = positions
		m.broadcast(recovery.StepSync)
	default:
		m.c.w.ledger.recoveryPoints[m.request.Round] = recoveryPointRecord{positions: m.request.Mark.Positions, began: m.began}
		m.c.propose(m.by, catalog.NewRecoveryPoint(m.request.Mark), nil)
	}
}

// blackout takes the power of all machines, if there is a mark of all processes: else a transaction may be torn, as ARCHITECTURE.md says.
func (w *World) blackout() {
	c := w.control.catalog
	last := c.state.LastRecoveryPoint()
	for _, m := range w.control.topo.Members {
		if p := w.nodes[m.Number].p; last.PositionOf(m.IncarnationID).BootID != w.nodes[m.Number].boot || p != nil && p.incarnation != m.Incarnation {
			return
		}
	}
	w.trace("all nodes lose their power, after mark %+v", last)
	w.Stats.Blackouts++
	w.ledger.blackout(last)
	c.blackouts++
	for _, n := range w.nodes[1:] {
		left := n.disk.AfterPowerLoss(w.rng.Uint64())
		n.crash(w.between(50, maxDowntime))
		n.disk, n.truncatedAt = left, 0
		n.boot++
	}
}

// rewind cuts the log of a process that has not joined off at a position. The node's next process reads what is left.
func (p *process) truncateLog(position uint64) {
	n, end := p.node, p.last()
	p.w.trace("node %d goes back from %d to %d", n.number, end, position)
	n.crash(p.w.delay())
	if n.truncatedAt = position; end <= position {
		return
	}
	n.digests.truncate(position)
	if err := persist.Truncate(n.disk, position, end); err != nil {
		p.w.fail("node %d: %v", n.number, err)
	}
}
