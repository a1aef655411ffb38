package sim

import (
	"fmt"
	"time"
)

// The scenarios in this file check that a restart costs only what the node has missed.

var restartScenarios = []*Scenario{
	{
		Name: "restart-misses-writes", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{withoutFullSyncs(missWrites)}, clients: 3, faultCount: 1,
	},
}

// withoutFullSyncs returns a fault that fails the run if the cluster copies a shard, or loses a probe, because of f.
func withoutFullSyncs(f fault) fault {
	return func(c *cluster) {
		l, _, ok := c.withProbes()
		if !ok {
			return
		}
		before := map[*process]int{}
		for _, m := range c.dataNodes() {
			before[m.process] = c.countFullSyncs([]*machine{m})
		}
		f(c)
		if !c.settle() || !c.expectProbes(l) {
			return
		}
		for _, m := range c.dataNodes() {
			if count := c.countFullSyncs([]*machine{m}) - before[m.process]; count > 0 {
				c.journal.fail(fmt.Errorf("%s has sent %d full syncs", m, count))
			}
		}
	}
}

// missWrites stops a node while one of its shards receives more writes than a primary keeps in memory, and while the
// other nodes take checkpoints.
func missWrites(c *cluster) {
	l, ok := c.currentLayout()
	if !ok {
		return
	}
	stopped := l.machines[pick(c.random, l.status.Shards).Primary]
	c.terminate(stopped)
	c.overflowBacklog(l.keyOn(stopped))
	c.restart(stopped)
}

// overflowBacklog logs 6 MB for the shard of a key, and then has all running nodes take checkpoints.
func (c *cluster) overflowBacklog(key string) {
	key = "{" + key + "}large"
	for range 12 {
		c.insist(c.running()[0], "EVAL", "return redis.call('SET', KEYS[1], ('x'):rep(500000))", "1", key)
	}
	c.insist(c.running()[0], "DEL", key)
	for _, m := range c.dataNodes() {
		c.request(m, "BGREWRITEAOF")
	}
	time.Sleep(c.between(0, 4*time.Second))
}
