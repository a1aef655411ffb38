package sim

import (
	"fmt"
	"slices"
	"time"
)

// delayAllLinks slows down every link, so that most transactions are half finished at any moment.
func (c *cluster) delayAllLinks() {
	c.setAllDelays(c.between(5*time.Millisecond, 30*time.Millisecond))
	time.Sleep(c.between(300*time.Millisecond, time.Second))
}

// setAllDelays delays each direction of every link between two nodes.
func (c *cluster) setAllDelays(delay time.Duration) {
	c.journal.event("delay all links by %v", delay)
	for _, a := range c.machines {
		for _, b := range c.machines {
			if a != b {
				c.net.SetDelay(a.host, b.host, delay)
			}
		}
	}
}

// isolateInTurn isolates each node for long enough that it is declared down. Each partition begins as the previous one
// ends, so the node that returns cannot ask the next one for the outcome of a transaction.
func isolateInTurn(c *cluster) {
	c.delayAllLinks()
	for _, isolated := range c.shuffled() {
		c.journal.event("isolate only %s", isolated)
		for _, a := range c.machines {
			for _, b := range c.machines {
				if (a == isolated) != (b == isolated) {
					c.net.Cut(a.host, b.host)
				} else {
					c.net.Repair(a.host, b.host)
				}
			}
		}
		time.Sleep(c.between(4*time.Second, 10*time.Second))
	}
	c.repairLinks()
}

// crashWithVotesInFlight crashes a node while the transactions that it coordinates are likely to be prepared.
func crashWithVotesInFlight(c *cluster) {
	c.delayAllLinks()
	crashOne(c)
	c.repairLinks()
}

// crashBehindFailedLink cuts the link from one node to another, and crashes the first node before either notices the
// cut. That node's last messages then reach only some nodes, and its last records may not have reached its replica.
func crashBehindFailedLink(c *cluster) {
	c.delayAllLinks()
	nodes := c.shuffled()
	c.journal.event("cut the link from %s to %s", nodes[0], nodes[1])
	c.net.Cut(nodes[0].host, nodes[1].host)
	time.Sleep(c.between(50*time.Millisecond, 150*time.Millisecond)) // not long enough for a replica to be dropped
	c.stopAndRestart(nodes[:1], c.kill)
	c.repairLinks()
}

// crashAfterIsolation isolates a node until it has given up on its transactions, and then crashes it. The other nodes
// never receive its aborts.
func crashAfterIsolation(c *cluster) {
	c.delayAllLinks()
	nodes := c.shuffled()
	c.isolateNode(nodes[0])
	time.Sleep(c.between(time.Second, 4*time.Second))
	c.stopAndRestart(nodes[:1], c.kill)
	c.repairLinks()
}

// delayWitness delays everything that the witness sends by slightly more than a home waits for a silent coordinator.
// The witness has no shards, so its requests to decide arrive at their homes just too late.
func delayWitness(c *cluster) {
	c.delayAllLinks()
	witness := c.machines[slices.IndexFunc(c.machines, func(m *machine) bool { return m.witness })]
	for range 3 {
		delay := c.between(1500*time.Millisecond, 1900*time.Millisecond)
		c.journal.event("delay the links from %s by %v", witness, delay)
		for _, m := range c.dataNodes() {
			c.net.SetDelay(witness.host, m.host, delay)
		}
		time.Sleep(delay)
		c.repairLinks()
		time.Sleep(time.Second)
		c.delayAllLinks()
	}
	c.repairLinks()
}

// changeWhileInDoubt crashes a node for so long that the transactions whose home is on it are in doubt. Meanwhile, the
// shards on which they are prepared write checkpoints and move, and another node restarts gracefully.
func changeWhileInDoubt(c *cluster) {
	c.delayAllLinks()
	home := c.shuffled()[0]
	c.kill(home)
	c.repairLinks()
	time.Sleep(4 * time.Second)
	afterCheckpoint(moveShards)(c)
	gracefulRestart(c)
	c.restart(home)
}

// maxLockAfterCrash is how long the unprepared branches of a crashed coordinator may keep their locks. It is less than
// the time after which a node gives up on a coordinator that is merely silent.
const maxLockAfterCrash = time.Second

// crashLockHolder crashes a node while one of its transactions has locked a key on another node.
func crashLockHolder(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	coordinator, owner := c.follower(l), l.leader()
	reader := c.connect(coordinator)
	defer reader.close()
	c.net.SetDelay(owner.host, coordinator.host, 100*time.Millisecond)
	go func() { _, _ = reader.do("MGET", l.keyOn(coordinator), l.keyOn(owner)) }() // The crash ends it.
	time.Sleep(90 * time.Millisecond)
	c.journal.event("crash %s", coordinator)
	coordinator.crash()
	c.repairLinks()
	began := time.Now()
	_, err := c.command(owner, "SET", l.keyOn(owner), "v")
	took := time.Since(began)
	c.journal.event("the key was locked for %v", took)
	if err != nil || took > maxLockAfterCrash {
		c.journal.fail(fmt.Errorf("a write ended with %v after %v, but must succeed within %v",
			err, took, maxLockAfterCrash))
	}
	c.restart(coordinator)
}
