package sim

import (
	"fmt"
	"time"
)

// The faults in this file aim at the journal, from which a node must rebuild its shards whichever roles it has had.

// withCheckpoints returns a fault that injects f while all nodes take one slow checkpoint round after another.
func withCheckpoints(f fault) fault {
	return func(c *cluster) {
		c.insist(c.running()[0], "CONFIG", "SET", "auto-aof-rewrite-min-size", "1", "auto-aof-rewrite-percentage", "1")
		for _, m := range c.dataNodes() {
			delayCheckpoints(m, c.between(0, 20*time.Millisecond))
		}
		time.Sleep(c.between(0, 3*time.Second))
		f(c)
		for _, m := range c.machines {
			m.disk.SetFail(nil)
		}
	}
}

func powerLossAll(c *cluster) { c.stopAndRestart(c.shuffled(), c.cutPower) }

// powerLossAfterSwitchovers makes two nodes exchange shards, and cuts all power at about the time when they do. One
// node may be slow to learn of it.
func powerLossAfterSwitchovers(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	if c.random.IntN(2) == 0 {
		c.stall(pick(c.random, nodes), CatalogWatcher, c.between(0, 500*time.Millisecond))
	}
	c.moveShard(l, nodes[0], nodes[1])
	c.moveShard(l, nodes[1], nodes[0])
	time.Sleep(c.between(0, 300*time.Millisecond))
	powerLossAll(c)
}

// powerLossAfterFailover crashes a node, and cuts the power of the others during or soon after its failover.
func powerLossAfterFailover(c *cluster) {
	if !c.rebalance() {
		return
	}
	failed := c.shuffled()[0]
	c.kill(failed)
	time.Sleep(c.between(200*time.Millisecond, 1500*time.Millisecond))
	powerLossAll(c)
	c.restart(failed)
}

// powerLossAfterTargetFails switches a shard over to a node that crashes before it has opened the shard, and cuts the
// power of the others while one of them is being promoted in its place.
func powerLossAfterTargetFails(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	c.stall(nodes[1], CatalogWatcher, time.Second)
	c.moveShard(l, nodes[0], nodes[1])
	time.Sleep(c.between(50*time.Millisecond, 200*time.Millisecond))
	c.kill(nodes[1])
	time.Sleep(c.between(250*time.Millisecond, 500*time.Millisecond))
	powerLossAll(c)
	c.restart(nodes[1])
}

// loseDiskInBlackout cuts all power and destroys one machine. The operator removes its node, whose shards must come
// from the replica on another disk.
func loseDiskInBlackout(c *cluster) {
	if !c.rebalance() {
		return
	}
	time.Sleep(3 * time.Second) // A recovery point must cover the last move.
	lost := c.shuffled()[0]
	c.destroy(lost)
	if c.scenario.Sync == "everysec" {
		c.cutAllPower()
	} else {
		powerLossAll(c)
	}
	time.Sleep(6 * time.Second)
	c.insist(c.running()[0], "TROUPE", "REMOVE", lost.name)
	c.restart(lost)
}

// restartDuringCheckpoints stops a node gracefully just after shards have moved, while all checkpoints are stuck. The
// node must stay a member.
func restartDuringCheckpoints(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	for _, m := range nodes {
		delayCheckpoints(m, 3*time.Second)
		c.request(m, "BGREWRITEAOF")
	}
	c.moveShard(l, nodes[1], nodes[0])
	time.Sleep(time.Second)
	c.terminate(nodes[0])
	if status, err := c.status(nodes[1]); err == nil && len(status.Nodes) != len(nodes) {
		c.journal.fail(fmt.Errorf("%s has left the cluster instead of restarting", nodes[0]))
	}
	for _, m := range nodes {
		m.disk.SetFail(nil)
	}
	c.restart(nodes[0])
}
