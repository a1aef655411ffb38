package sim

import (
	"fmt"
	"time"
)

// maxBlockedPortOutage is how long a node whose peer port is blocked may keep its shards.
const maxBlockedPortOutage = 10 * time.Second

// blockPeerPort drops the packets of the connections from each node in from to the peer port of each node in to.
func (c *cluster) blockPeerPort(from, to []*machine) {
	c.journal.event("block the connections from %v to the peer port of %v", from, to)
	for _, a := range from {
		for _, b := range to {
			if a != b {
				c.net.BlockPort(a.host, b.host, PeerPort)
			}
		}
	}
}

// firewallOne blocks a node's peer port, and sometimes its connections to the other peer ports too. Its heartbeats
// still arrive. The other nodes must serve all keys, and must have every write when the node then crashes.
func firewallOne(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	c.blockPeerPort(nodes[1:], nodes[:1])
	if c.random.IntN(2) == 0 {
		c.blockPeerPort(nodes[:1], nodes[1:])
	}
	for range 2 { // The node must not get its shards back after it has rejoined.
		time.Sleep(maxBlockedPortOutage)
		for _, shard := range l.status.Shards {
			if _, err := c.command(nodes[1], "INCR", keyIn(shard)); err != nil {
				c.journal.fail(fmt.Errorf("shard %d is unavailable through %s: %w", shard.Shard, nodes[1], err))
			}
		}
	}
	c.stopAndRestart(nodes[:1], c.kill)
	c.repairLinks()
}

// firewallWithoutCulprit blocks the peer connections of one link, or of all links. No node may be failed over for that.
func firewallWithoutCulprit(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	c.insist(l.leader(), "CONFIG", "SET", "failover-timeout", "0") // An early failover relies on the leader's link.
	nodes := c.shuffled()
	blocked := pick(c.random, [][]*machine{nodes[:2], nodes})
	c.blockPeerPort(blocked, blocked)
	time.Sleep(maxBlockedPortOutage)
	c.repairLinks()
	for _, m := range nodes {
		if c.hasFailedSince(l, m) {
			c.journal.fail(fmt.Errorf("%s was failed over", m))
		}
	}
}

// firewallAndCrashReplica blocks a node's peer port, and crashes its replica before a failover can complete. The node
// then has the only copy of its shards, and must keep them.
func firewallAndCrashReplica(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	primary := c.unpairedPrimary(l)
	replica := l.replicaOf(primary)
	c.blockPeerPort(c.running(), []*machine{primary})
	time.Sleep(c.between(4*time.Second, 6*time.Second))
	c.kill(replica)
	time.Sleep(maxBlockedPortOutage)
	c.insist(primary, "INCR", l.keyOn(primary))
	c.repairLinks()
	c.restart(replica)
}
