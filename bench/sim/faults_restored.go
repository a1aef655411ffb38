package sim

import (
	"errors"
	"fmt"
	"time"
)

// The faults in this file leave a replica on the disk of a restarted node, while its primary is down.

// withProbes rebalances the cluster and writes the probes. It also returns a random node that has shards.
func (c *cluster) withProbes() (l layout, primary *machine, ok bool) {
	if l, ok = c.balancedLayout(); !ok {
		return l, nil, false
	}
	c.writeProbes(l)
	return l, c.unpairedPrimary(l), true
}

// withShortWait makes the cluster promote a restored replica after the shortest possible wait.
func withShortWait(f fault) fault {
	return func(c *cluster) {
		c.insist(c.running()[0], "CONFIG", "SET", "replace-after", "0")
		f(c)
	}
}

// restartOnlyReplica kills a primary together with its replicas, and restarts only the replicas. They return either
// before or after their own shards have been failed over, and one may crash again.
func restartOnlyReplica(c *cluster) {
	l, primary, ok := c.withProbes()
	if !ok {
		return
	}
	var replicas []*machine
	for _, n := range l.node(primary).InSync {
		replicas = append(replicas, l.machines[n])
	}
	c.kill(primary)
	c.stopAndRestart(replicas, c.kill)
	if c.random.IntN(2) == 0 {
		time.Sleep(c.between(0, 4*time.Second))
		c.stopAndRestart(replicas[:1], c.kill)
	}
	time.Sleep(3 * time.Second) // A replica that has crashed again must first wait for its lease.
	c.expectProbes(l)
	c.restart(primary)
}

// blackoutWithoutReturn cuts all power, and leaves one machine off until its shards have failed over to a replica that
// was rolled back.
func blackoutWithoutReturn(c *cluster) {
	l, missing, ok := c.withProbes()
	if !ok {
		return
	}
	c.cutRemainingPower(time.Now())
	for _, m := range c.machines {
		if m != missing {
			c.restart(m)
		}
	}
	time.Sleep(5 * time.Second)
	c.expectProbes(l)
	c.restart(missing)
}

// stopCluster stops all nodes as troupe cluster stop does, and returns them in random order.
func (c *cluster) stopCluster() []*machine {
	nodes := c.shuffled()
	for _, m := range nodes {
		m.process.unsupervised.Store(true)
	}
	c.request(nodes[0], "TROUPE", "STOP", "YES", "FORCE")
	for _, m := range nodes {
		m.awaitExit()
	}
	return nodes
}

// startOneLate stops the whole cluster, and starts one node 20 s after the others. No shard may fail over.
func startOneLate(c *cluster) {
	l, late, ok := c.withProbes()
	if !ok {
		return
	}
	for _, m := range c.stopCluster() {
		if m != late {
			c.restart(m)
			time.Sleep(c.between(0, time.Second))
		}
	}
	time.Sleep(20 * time.Second)
	c.restart(late)
	if !c.expectProbes(l) || !c.settle() {
		return
	}
	if after, ok := c.currentLayout(); ok && len(after.status.Failovers) > len(l.status.Failovers) {
		c.journal.fail(fmt.Errorf("the restart has caused failovers: %+v", after.status.Failovers))
	}
}

// restoreOldDirectoryDuringRestart gives a node an old directory while it serves the shards of a restarting node. Its
// replica has only its own shards, and must take those over.
func restoreOldDirectoryDuringRestart(c *cluster) {
	l, stopped, ok := c.withProbes()
	if !ok {
		return
	}
	restored := l.replicaOf(stopped)
	old, via, key := restored.disk.AfterProcessExit(), l.replicaOf(restored), "{"+l.keyOn(restored)+"}latest"
	c.terminate(stopped)
	time.Sleep(3 * time.Second)
	c.insist(via, "SET", key, probeValue)
	time.Sleep(3 * time.Second) // The catalog must learn how far the journal has grown.
	c.crash(restored)
	restored.disk = old
	c.outage()
	c.restartStopped()
	if !c.settle() || !c.expectProbes(l) {
		return
	}
	if value, err := c.command(via, "GET", key); string(value) != probeValue {
		c.journal.fail(fmt.Errorf("a write that the replica had is lost: got %q, %v", value, err))
	}
}

// restoreOldDirectoryAfterPromotion gives a node that has just been promoted a directory in which it replicates an
// earlier log of the failed primary. The shards must open from some copy, whether or not that primary returns first.
func restoreOldDirectoryAfterPromotion(c *cluster) {
	l, primary, ok := c.withProbes()
	if !ok {
		return
	}
	restored, shard := l.replicaOf(primary), l.shardOn(primary)
	old := restored.disk.AfterProcessExit()
	c.stopCluster()
	c.restartStopped()
	if !c.settle() {
		return
	}
	time.Sleep(3 * time.Second)
	c.net.SetDelay(restored.host, l.replicaOf(restored).host, 100*time.Millisecond) // This prolongs the full sync.
	c.crash(primary)
	c.retry("the failover", func() error {
		status, err := c.status(restored)
		if err == nil && status.Shards[shard.Shard].Primary == shard.Primary {
			return errors.New("the shard has the same primary")
		}
		return err
	})
	c.crash(restored)
	restored.disk = old
	c.repairLinks()
	for _, m := range pick(c.random, [][]*machine{{primary, restored}, {restored, primary}}) {
		c.restart(m)
		time.Sleep(5 * time.Second)
	}
	c.expectProbes(l)
}
