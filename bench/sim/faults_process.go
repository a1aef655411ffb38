package sim

import (
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupedb/troupe/bench/history"
)

func (c *cluster) outage() { time.Sleep(c.outageDuration()) }

// outageDuration returns a random time that is shorter than a lease, about as long as a failover, or longer.
func (c *cluster) outageDuration() time.Duration {
	limits := pick(c.random, [][2]time.Duration{
		{10 * time.Millisecond, 1500 * time.Millisecond},
		{1500 * time.Millisecond, 3500 * time.Millisecond},
		{3500 * time.Millisecond, 7 * time.Second},
	})
	return c.between(limits[0], limits[1])
}

// kill ends a node's process. Half of the time it cuts the power instead, unless that could lose acknowledged writes
// because the node does not sync each of them.
func (c *cluster) kill(m *machine) {
	if (c.scenario.Sync == "" || c.scenario.Sync == "always") && c.random.IntN(2) == 0 {
		c.cutPower(m)
	} else {
		c.crash(m)
	}
}

func (c *cluster) crash(m *machine) {
	c.journal.event("crash %s", m)
	m.crash()
}

func (c *cluster) cutPower(m *machine) {
	c.journal.event("power loss on %s", m)
	m.losePower(c.random.Uint64())
}

// stopAndRestart stops the nodes at the same instant, and later starts them one after another.
func (c *cluster) stopAndRestart(nodes []*machine, stop func(*machine)) {
	for _, m := range nodes {
		stop(m)
	}
	c.outage()
	for _, m := range nodes {
		time.Sleep(c.between(0, 500*time.Millisecond))
		c.restart(m)
	}
}

func crashOne(c *cluster) { c.stopAndRestart(c.shuffled()[:1], c.kill) }

func crashTwo(c *cluster) { c.stopAndRestart(c.shuffled()[:2], c.kill) }

func crashAll(c *cluster) { c.stopAndRestart(c.shuffled(), c.kill) }

func powerLossOne(c *cluster) { c.stopAndRestart(c.shuffled()[:1], c.cutPower) }

func powerLossTwo(c *cluster) { c.stopAndRestart(c.shuffled()[:2], c.cutPower) }

// blackout cuts the power of all machines. With appendfsync everysec, the cluster may then return to an earlier state.
func blackout(c *cluster) {
	c.rebalance()
	time.Sleep(3 * time.Second) // A recovery point must cover the initial data and the last move.
	c.cutAllPower()
}

// blackoutAfterMoves is like blackout, but cuts the power just after shards have moved.
func blackoutAfterMoves(c *cluster) {
	time.Sleep(3 * time.Second)
	moveShards(c)
	c.cutAllPower()
}

func (c *cluster) cutAllPower() {
	c.rollbacks = append(c.rollbacks, history.Rollback{From: time.Now().Add(-maxRollback), To: time.Now()})
	powerLossAll(c)
}

// maxRollback is how much a blackout may lose according to docs/guarantees.md.
const maxRollback = 2 * time.Second

// crashWhileStarting crashes a node, and crashes it again while it recovers.
func crashWhileStarting(c *cluster) {
	node := c.shuffled()[:1]
	c.stopAndRestart(node, c.kill)
	time.Sleep(c.between(0, time.Second))
	c.stopAndRestart(node, c.kill)
}

func pause(c *cluster) {
	resume := c.pause(c.shuffled()[0])
	c.outage()
	resume()
}

func (c *cluster) pause(m *machine) (resume func()) {
	c.journal.event("pause %s", m)
	m.process.network.Pause()
	m.process.clock.Pause()
	return func() {
		c.journal.event("resume %s", m)
		m.process.network.Resume()
		m.process.clock.Resume()
	}
}

// gracefulRestart stops a node with SIGTERM and starts it again. A node with a disk switches its shards over to a
// replica and back. A node without one moves them away, leaves the cluster, and joins as a new member.
func gracefulRestart(c *cluster) { c.stopAndRestart(c.shuffled()[:1], c.terminate) }

func (c *cluster) terminate(m *machine) {
	c.beginShutdown(m)
	m.awaitExit()
}

// badDiskReactionTime is how long after the repair of its disk a node may still begin to give up its shards. The node
// first recovers from the failed sync, checks its disk only once a second, and may have to hand off the catalog's
// leadership. The cluster's status shows none of this.
const badDiskReactionTime = 2 * time.Second

// failSyncs makes some of a node's next calls to fsync fail. When it returns, any restart that this causes has begun.
func failSyncs(c *cluster) {
	m, count := pick(c.random, c.dataNodes()), 1+c.random.Int32N(3)
	c.journal.event("fail the next %d syncs of %s", count, m)
	var failed atomic.Int32
	m.disk.SetFail(func(op, _ string) error {
		if op == "sync" && failed.Add(1) <= count {
			return syscall.EIO
		}
		return nil
	})
	c.outage()
	c.journal.event("repair the disk of %s", m)
	m.disk.SetFail(nil)
	time.Sleep(badDiskReactionTime)
}

// failSyncsBeforeBlackout makes nodes reopen their logs after a failed sync, and later cuts the power of all machines.
func failSyncsBeforeBlackout(c *cluster) {
	failSyncs(c)
	if !c.settle() {
		return
	}
	m := pick(c.random, c.dataNodes())
	c.journal.event("fail all syncs of %s, and crash it", m)
	m.disk.SetFail(func(op, _ string) error {
		if op == "sync" {
			return syscall.EIO
		}
		return nil
	})
	c.request(c.shuffled()[0], "CONFIG", "SET", "slowlog-max-len", "77") // This writes to the catalog's log.
	m.crash()
	m.disk.SetFail(nil)
	c.restart(m)
	if c.settle() {
		powerLossAll(c)
	}
}
