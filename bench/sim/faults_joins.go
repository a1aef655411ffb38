package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/control"
)

// The faults in this file stop all data nodes, and vary which of them return first and with what data.

// restartInAnyOrder starts the stopped machines in a random order, either together or seconds apart.
func (c *cluster) restartInAnyOrder() {
	maxGap := pick(c.random, []time.Duration{100 * time.Millisecond, 8 * time.Second})
	for _, i := range c.random.Perm(len(c.machines)) {
		if m := c.machines[i]; m.process == nil {
			c.restart(m)
			time.Sleep(c.between(0, maxGap))
		}
	}
}

// blackoutOfDataNodes cuts the power of the running data nodes. Witnesses keep running. The recovery point may date
// from the given time.
func (c *cluster) blackoutOfDataNodes(began time.Time) {
	c.recordRollback(began)
	for _, m := range c.dataNodes() {
		c.cutPower(m)
	}
	time.Sleep(time.Second) // No machine boots while the leader still considers the last heartbeats recent.
	c.outage()
}

// blackoutWithNodeDown cuts the power while a node is down with its shards. That node has nothing to roll back, and
// must not prevent the rollback of the others.
func blackoutWithNodeDown(c *cluster) {
	l, ok := c.layoutAtRecoveryPoint()
	if !ok {
		return
	}
	nodes := c.shuffled()
	c.crash(nodes[slices.IndexFunc(nodes, func(m *machine) bool { return l.node(m).Shards > 0 })])
	time.Sleep(10 * time.Second)
	c.blackoutOfDataNodes(time.Now())
	c.restartInAnyOrder()
	c.expectRollback()
}

// blackoutAfterStop cuts the power after a node has stopped gracefully, but before it is marked down. That node still
// has a position in the recovery point, and has lost nothing.
func blackoutAfterStop(c *cluster) {
	if _, ok := c.layoutAtRecoveryPoint(); !ok {
		return
	}
	began := time.Now() // There is no new recovery point until the node is marked down.
	c.terminate(pick(c.random, c.dataNodes()))
	time.Sleep(c.between(0, 2*time.Second))
	c.blackoutOfDataNodes(began)
	c.restartInAnyOrder()
	c.expectRollback()
}

// blackoutOfOneAfterAnother cuts the power of one machine after another, up to a second and a half apart. The cluster
// may report no loss other than a rollback of all nodes.
func blackoutOfOneAfterAnother(c *cluster) {
	if _, ok := c.layoutAtRecoveryPoint(); !ok {
		return
	}
	began := time.Now()
	for _, m := range c.shuffled() {
		c.cutPower(m)
		time.Sleep(c.between(0, 1500*time.Millisecond))
	}
	c.cutRemainingPower(began)
	c.restartStopped()
	if !c.settle() {
		return
	}
	isPartial := func(l control.LossStatus) bool { return l.Kind != topology.LossPowerFailure.String() || l.Node != "" }
	if l, ok := c.currentLayout(); ok && slices.ContainsFunc(l.status.Losses, isPartial) {
		c.journal.fail(fmt.Errorf("single nodes have lost data: %+v", l.status.Losses))
	}
}
