package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// The faults in this file make nodes return with stores that are not intact.

// expectLoss waits until m serves again, and fails the run unless the cluster reports that m has lost data.
func (c *cluster) expectLoss(l layout, m *machine, kind topology.LossKind) {
	c.insist(m, "GET", l.keyOn(m))
	c.retry(fmt.Sprint("a loss of kind ", kind), func() error {
		status, err := c.status(m)
		if err == nil && !slices.ContainsFunc(status.Losses, func(loss control.LossStatus) bool {
			return loss.Kind == kind.String() && loss.Node == m.name
		}) {
			err = fmt.Errorf("the losses are %+v", status.Losses)
		}
		return err
	})
}

// changePolicyWhileDown cuts the power of a node without replicas, and sets appendfsync to always before the node
// returns. Its loss must still be reported.
func changePolicyWhileDown(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	failed := l.machines[l.status.Shards[0].Primary]
	c.cutPower(failed)
	time.Sleep(time.Second)
	c.insist(c.running()[0], "CONFIG", "SET", "appendfsync", "always")
	c.restart(failed)
	c.expectLoss(l, failed, topology.LossPowerFailure)
}

// crashAllAndRestoreOne writes the probes and crashes all nodes. It then gives one primary a copy of its directory from
// before the probes, and returns that primary.
func (c *cluster) crashAllAndRestoreOne(l layout) *machine {
	restored := l.machines[l.status.Shards[0].Primary]
	old := restored.disk.AfterProcessExit()
	c.writeProbes(l)
	for _, m := range c.running() {
		c.crash(m)
	}
	restored.disk = old
	return restored
}

// expectOldDirectoryReported crashes all nodes, and restores an older copy of the directory of a node without replicas.
// The loss must be reported.
func expectOldDirectoryReported(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	restored := c.crashAllAndRestoreOne(l)
	c.restartStopped()
	c.expectLoss(l, restored, topology.LossDamagedStore)
}

// restartOneWithOldDirectory restores an older copy of a follower's directory while the catalog's leader keeps running.
// The node must rejoin.
func restartOneWithOldDirectory(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	restored := c.follower(l)
	old := restored.disk.AfterProcessExit()
	c.writeProbes(l)
	c.crash(restored)
	restored.disk = old
	time.Sleep(c.between(0, 2*time.Second))
	c.restart(restored)
	if c.scenario.ReplicationFactor == 1 && l.node(restored).Shards > 0 {
		c.expectLoss(l, restored, topology.LossDamagedStore)
	}
}
