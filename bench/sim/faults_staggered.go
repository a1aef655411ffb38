package sim

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/bench/history"
)

// The faults in this file stop several nodes shortly after one another. Unlike a simultaneous stop, that interrupts the
// cluster's reaction to the first failure.

// staggered returns a function that stops a node and then waits for up to maxGap.
func (c *cluster) staggered(stop func(*machine), maxGap time.Duration) func(*machine) {
	return func(m *machine) {
		stop(m)
		time.Sleep(c.between(0, maxGap))
	}
}

// crashAllInTurn kills all nodes within about a second and a half.
func crashAllInTurn(c *cluster) {
	maxGap := pick(c.random, []time.Duration{60 * time.Millisecond, 750 * time.Millisecond})
	c.stopAndRestart(c.shuffled(), c.staggered(c.kill, maxGap))
}

// blackoutInTurn cuts the power of all machines, up to a second and a half apart.
func blackoutInTurn(c *cluster) {
	c.stopAndRestart(c.shuffled(), c.staggered(c.cutPower, 1500*time.Millisecond))
}

// terminateAll shuts all nodes down gracefully, without waiting for one to exit before signalling the next.
func terminateAll(c *cluster) {
	nodes := c.shuffled()
	maxGap := pick(c.random, []time.Duration{20 * time.Millisecond, 300 * time.Millisecond})
	signal := c.staggered(c.beginShutdown, maxGap)
	for _, m := range nodes {
		signal(m)
	}
	c.stopAndRestart(nodes, (*machine).awaitExit)
}

func (c *cluster) beginShutdown(m *machine) {
	c.journal.event("terminate %s", m)
	close(m.process.terminate)
}

// loseQuorumDuringShutdown kills most nodes while one is switching its shards over, so that the catalog cannot decide
// the switchover. The node must exit nevertheless.
func loseQuorumDuringShutdown(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	stopping := nodes[slices.IndexFunc(nodes, func(m *machine) bool {
		return m != l.leader() && l.replicaOf(m) != l.leader()
	})]
	replica := l.replicaOf(stopping)
	others := slices.DeleteFunc(nodes, func(m *machine) bool { return m == stopping || m == replica })
	resume := c.pause(replica) // This delays the proposal of the switchover.
	c.beginShutdown(stopping)
	time.Sleep(c.between(200*time.Millisecond, 400*time.Millisecond))
	for _, m := range others {
		c.kill(m)
	}
	resume()
	stopping.awaitExit()
	for _, m := range append(others, stopping) {
		c.restart(m)
	}
}

// blackoutAfterFailover cuts the power of one machine, and that of all others just after it has been failed over. The
// cluster must return to a recovery point, which is usually still the one from before the failover.
func blackoutAfterFailover(c *cluster) {
	c.rebalance()
	time.Sleep(3*time.Second + c.between(0, time.Second)) // A recovery point must cover the last move.
	l, ok := c.currentLayout()
	if !ok {
		return
	}
	nodes, first, began := c.shuffled(), c.follower(l), time.Now()
	c.cutPower(first)
	time.Sleep(c.between(650*time.Millisecond, 900*time.Millisecond))
	c.rollbacks = append(c.rollbacks, history.Rollback{From: began.Add(-maxRollback), To: time.Now()})
	for _, m := range c.running() {
		c.cutPower(m)
	}
	c.outage()
	for _, m := range nodes {
		c.restart(m)
		time.Sleep(c.between(0, 2*time.Second))
	}
}
