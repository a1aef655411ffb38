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

// In worlds with cluster-wide power losses, disks are synced only for recovery points. Each process has a
// recovery.Node, and the catalog's leader drives all of them through the same steps as recovery.RunLeader. A power loss
// preserves each disk's synced data and a randomly torn part of the unsynced data. Nodes restart in any order and roll
// back to the last recovery point.

const (
	recoveryPointInterval = 500
	recoveryPointHold     = 100 * time.Millisecond
)

// recoveryDisk is the recovery.Disk of a simulated process.
type recoveryDisk struct{ p *process }

func (p *process) newRecoveryNode() *recovery.Node {
	return &recovery.Node{Log: p.log, Disk: recoveryDisk{p}, Boot: p.node.boot, After: func(d time.Duration, f func()) {
		p.after(d.Milliseconds(), func() {
			f()
			p.release()
		})
	}}
}

// RecoveryPointsEnabled implements recovery.Disk.
func (recoveryDisk) RecoveryPointsEnabled() bool { return true }

// Ready implements recovery.Disk.
func (disk recoveryDisk) Ready(process topology.IncarnationID, layout uint64) bool {
	topo := disk.p.env.Topology.Load()
	return disk.p.joined() && topo.LocalMember().IncarnationID == process && topo.LayoutVersion() == layout
}

// SyncTo implements recovery.Disk.
func (disk recoveryDisk) SyncTo(context.Context, *catalog.RecoveryPoint) (bool, error) {
	disk.p.log.Flush()
	return false, disk.p.store.Sync()
}

// recoveryRound is one attempt to create a recovery point.
type recoveryRound struct {
	c       *realCatalog
	leader  *process
	nodes   []topology.Member
	request recovery.Request
	began   int64
}

// startRecoveryPoint starts a recoveryRound if the leader can reach a quorum.
func (c *realCatalog) startRecoveryPoint() {
	w, topo := c.w, &c.w.control.topo
	round := &recoveryRound{
		c: c, leader: c.leader.p, began: w.now,
		request: recovery.Request{Round: w.rng.Uint64(), Hold: recoveryPointHold},
	}
	round.nodes = slices.DeleteFunc(slices.Clone(topo.Members), func(round topology.Member) bool {
		return round.State == topology.Down
	})
	round.request.Point = catalog.RecoveryPoint{
		Number: c.state.LastRecoveryPoint().Number, LayoutVersion: topo.LayoutVersion(),
	}
	if round.leader.reachesQuorum() && len(round.nodes) > 1 {
		round.broadcast(recovery.StepProbe)
	}
}

// broadcast sends a step to all nodes. The attempt continues only if all of them respond without an error.
func (round *recoveryRound) broadcast(step int) {
	w, positions, remaining := round.c.w, make([]catalog.LogPosition, len(round.nodes)), len(round.nodes)
	for i, member := range round.nodes {
		p, req := w.control.processes[member.IncarnationID], round.request
		if req.Step, req.To = step, member.IncarnationID; p == nil {
			return
		}
		runRemotely(round.leader, p, p.driver.job(func() {
			resp, err := p.recoveryPoints.Handle(context.Background(), req)
			if p.release(); err != nil {
				return
			}
			runRemotely(p, round.leader, func() {
				positions[i] = catalog.LogPosition{
					IncarnationID: member.IncarnationID, Position: resp.Position, BootID: resp.Boot,
				}
				if remaining--; remaining == 0 {
					round.onResponses(step, positions)
				}
			})
		}))
	}
}

// runRemotely sends f from one process to another and runs it there, at most once.
func runRemotely(from, to *process, f func()) {
	w := from.w
	// Add a delay, so that other events can occur between two nodes' steps.
	ms := w.rng.Int64N(recoveryPointHold.Milliseconds() / 2)
	if w.chance(w.opts.Faults.Slow) {
		ms = w.rng.Int64N(maxSlowDelay)
	}
	w.after(ms, func() { w.net.sendOnce(from.number, to.number, func() { to.run(f) }) })
}

func (round *recoveryRound) onResponses(step int, positions []catalog.LogPosition) {
	switch step {
	case recovery.StepProbe:
		round.broadcast(recovery.StepHold)
	case recovery.StepHold:
		round.request.Point.Positions = positions
		round.broadcast(recovery.StepSync)
	default:
		round.c.w.ledger.recoveryPoints[round.request.Round] = recoveryPointRecord{
			positions: round.request.Point.Positions, began: round.began,
		}
		round.c.propose(round.leader, catalog.NewRecoveryPoint(round.request.Point), nil)
	}
}

// powerOffCluster cuts the power to all machines. It does nothing unless the last recovery point covers every process.
// Otherwise a transaction could be torn, which is a documented limitation.
func (w *World) powerOffCluster() {
	c := w.control.catalog
	last := c.state.LastRecoveryPoint()
	for _, m := range w.control.topo.Members {
		if p := w.nodes[m.Number].p; last.PositionOf(m.IncarnationID).BootID != w.nodes[m.Number].boot ||
			p != nil && p.incarnation != m.Incarnation {
			return
		}
	}
	w.trace("all nodes lose power; last recovery point: %+v", last)
	w.Stats.Blackouts++
	w.ledger.recordPowerLoss(last)
	c.powerLosses++
	for _, n := range w.nodes[1:] {
		image := n.disk.AfterPowerLoss(w.rng.Uint64())
		n.crash(w.between(50, maxDowntime))
		n.disk, n.truncatedAt = image, 0
		n.boot++
	}
}

// truncateLog truncates the log of a process that has not joined yet, and restarts the node so that it recovers what
// remains.
func (p *process) truncateLog(position uint64) {
	n, end := p.node, p.last()
	p.w.trace("node %d truncates its log from %d to %d", n.number, end, position)
	n.crash(p.w.delay())
	if n.truncatedAt = position; end <= position {
		return
	}
	n.digests.truncate(position)
	if err := persist.Truncate(n.disk, position, end); err != nil {
		p.w.fail("node %d: %v", n.number, err)
	}
}
