package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/gateway/node/control"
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
	time.Sleep(3 * time.Second) // A recovery point must cover the initial data, without which some workloads fail.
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

// terminateSafelyWithoutQuorum sends SIGTERM to an isolated node that has the only copy of its keys. With the shutdown
// option safe, the node must keep running.
func terminateSafelyWithoutQuorum(c *cluster) {
	c.insist(c.running()[0], "CONFIG", "SET", "shutdown-on-sigterm", "safe")
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	c.writeProbes(l)
	stopping := l.machines[l.status.Shards[0].Primary]
	for _, m := range c.machines {
		if m != stopping {
			c.net.Cut(stopping.host, m.host)
			c.net.Cut(m.host, stopping.host)
		}
	}
	c.beginShutdown(stopping)
	time.Sleep(30 * time.Second) // The handoff times out before.
	c.repairLinks()
	c.expectProbes(l)
}

// loseQuorumDuringShutdown kills most nodes while one is switching its shards over, so that the catalog cannot decide
// the switchover. The node must exit nevertheless.
func loseQuorumDuringShutdown(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes, stopping := c.shuffled(), c.apartFromLeader(l)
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
	nodes := c.shuffled()
	if _, ok := c.failOverThenCutAllPower(); !ok {
		return
	}
	for _, m := range nodes {
		c.restart(m)
		time.Sleep(c.between(0, 2*time.Second))
	}
	c.expectRollback()
}

// expectRollback waits for the cluster to recover, and fails the run unless it reports that all nodes have returned to
// a recovery point. Without a rollback, clients see an anomaly only if the power failure happens to tear a transaction.
func (c *cluster) expectRollback() {
	if !c.settle() {
		return
	}
	isRollback := func(l control.LossStatus) bool {
		return l.Kind == topology.LossPowerFailure.String() && l.Node == ""
	}
	if l, ok := c.currentLayout(); ok && !slices.ContainsFunc(l.status.Losses, isRollback) {
		c.journal.fail(fmt.Errorf("the cluster has not rolled back, and reports %+v", l.status.Losses))
	}
}

// failOverThenCutAllPower begins blackoutAfterFailover, and returns the machine that failed first.
func (c *cluster) failOverThenCutAllPower() (first *machine, ok bool) {
	l, ok := c.layoutAtRecoveryPoint()
	if !ok {
		return nil, false
	}
	first, began := c.follower(l), time.Now()
	c.cutPower(first)
	time.Sleep(c.between(650*time.Millisecond, 900*time.Millisecond))
	c.cutRemainingPower(began)
	return first, true
}

// layoutAtRecoveryPoint is like balancedLayout, but returns just after the cluster has taken a recovery point that
// covers the last move. The next one is then most of a second away.
func (c *cluster) layoutAtRecoveryPoint() (l layout, ok bool) {
	c.rebalance()
	time.Sleep(3 * time.Second)
	c.awaitRecoveryPoint()
	time.Sleep(c.between(0, 200*time.Millisecond))
	return c.currentLayout()
}

// awaitRecoveryPoint waits until the cluster has taken a new recovery point.
func (c *cluster) awaitRecoveryPoint() {
	writer := c.connect(c.dataNodes()[0])
	defer writer.close()
	for _, command := range [][]string{{"SET", "durable", "1"}, {"WAITAOF", "1", "0", "0"}} {
		if _, err := writer.do(command...); err != nil {
			c.journal.fail(fmt.Errorf("%s: %w", command[0], err))
		}
	}
}

// cutRemainingPower completes a power failure that began at the given time, and waits for the outage to end.
func (c *cluster) cutRemainingPower(began time.Time) {
	c.recordRollback(began)
	for _, m := range c.running() {
		c.cutPower(m)
	}
	c.outage()
}

// recordRollback lets the history lose the writes of a power failure that began at the given time and ends now.
func (c *cluster) recordRollback(began time.Time) {
	c.rollbacks = append(c.rollbacks, history.Rollback{From: began.Add(-maxRollback), To: time.Now()})
}

// restartStopped starts all machines that have no process.
func (c *cluster) restartStopped() {
	for _, m := range c.machines {
		if m.process == nil {
			c.restart(m)
		}
	}
}

// witnessReturnsFirst is like blackoutAfterFailover, but the witness and the node that was failed over return long
// before the others. They may have a quorum, and must not discard the recovery point.
func witnessReturnsFirst(c *cluster) {
	first, ok := c.failOverThenCutAllPower()
	if !ok {
		return
	}
	c.restart(c.machines[slices.IndexFunc(c.machines, func(m *machine) bool { return m.witness })])
	c.restart(first)
	time.Sleep(12 * time.Second)
	c.restartStopped()
	c.expectRollback()
}

// addNodeAfterBlackout starts a new node together with the old ones. It must not prevent their rollback.
func addNodeAfterBlackout(c *cluster) {
	if _, ok := c.layoutAtRecoveryPoint(); ok {
		c.cutRemainingPower(time.Now())
		c.restartStopped()
		addNode(c)
		c.expectRollback()
	}
}

// losePromotedDiskInBlackout crashes a node, and cuts all power just after its failover. The promoted node loses its
// disk, so another replica must provide the shards of both nodes.
func losePromotedDiskInBlackout(c *cluster) {
	l, ok := c.layoutAtRecoveryPoint()
	if !ok {
		return
	}
	first, began := c.follower(l), time.Now()
	c.crash(first)
	time.Sleep(maxFailoverAfterCrash)
	after, ok := c.currentLayout()
	if !ok {
		return
	}
	promoted := after.machines[after.status.Shards[l.shardOn(first).Shard].Primary]
	c.destroy(promoted)
	c.cutRemainingPower(began)
	for _, m := range c.machines {
		if m != promoted {
			c.restart(m)
		}
	}
	time.Sleep(8 * time.Second)
	c.insist(c.running()[0], "TROUPE", "REMOVE", promoted.name)
	c.restart(promoted)
}
