package sim

import "time"

// cutLinks drops the packets from each node in from to each node in to for a while. If bothWays is set, it also drops
// those in the other direction.
func (c *cluster) cutLinks(from, to []*machine, bothWays bool) {
	c.journal.event("cut the links from %v to %v (both ways: %t)", from, to, bothWays)
	for _, a := range from {
		for _, b := range to {
			if c.net.Cut(a.host, b.host); bothWays {
				c.net.Cut(b.host, a.host)
			}
		}
	}
	c.outage()
	c.repairLinks()
}

func (c *cluster) repairLinks() {
	c.journal.event("repair all links")
	for _, a := range c.machines {
		for _, b := range c.machines {
			c.net.Repair(a.host, b.host)
			c.net.SetDelay(a.host, b.host, 0)
		}
	}
}

// isolate cuts one node off from all others. Its clients can still reach it.
func isolate(c *cluster) {
	nodes := c.shuffled()
	c.cutLinks(nodes[:1], nodes[1:], true)
}

// splitInTwo divides the cluster into two sides of nearly equal size.
func splitInTwo(c *cluster) {
	nodes := c.shuffled()
	c.cutLinks(nodes[:len(nodes)/2], nodes[len(nodes)/2:], true)
}

// cutOneLink cuts the link between two nodes in one or both directions. Both can still reach the other nodes.
func cutOneLink(c *cluster) {
	nodes := c.shuffled()
	c.cutLinks(nodes[:1], nodes[1:2], c.random.IntN(3) > 0)
}

// isolateOneWay lets a node either only send or only receive.
func isolateOneWay(c *cluster) {
	if nodes := c.shuffled(); c.random.IntN(2) == 0 {
		c.cutLinks(nodes[:1], nodes[1:], false)
	} else {
		c.cutLinks(nodes[1:], nodes[:1], false)
	}
}

// resetConnections resets the connections between random pairs of nodes in quick succession.
func resetConnections(c *cluster) {
	for range 5 + c.random.IntN(15) {
		nodes, port := c.shuffled(), pick(c.random, []uint16{PeerPort, PeerPort, ActorPort, 0})
		c.journal.event("reset the connections between %s and %s (port %d)", nodes[0], nodes[1], port)
		c.net.Reset(nodes[0].host, nodes[1].host, port)
		time.Sleep(c.between(0, 400*time.Millisecond))
	}
}

// delayLinks slows down a few links in one direction, by up to about the time after which a replica is dropped.
func delayLinks(c *cluster) {
	c.slowDown(pick(c.random, []time.Duration{50 * time.Millisecond, 300 * time.Millisecond, 2 * time.Second}))
	c.outage()
	c.repairLinks()
}

func (c *cluster) slowDown(limit time.Duration) {
	for range 1 + c.random.IntN(3) {
		nodes, delay := c.shuffled(), c.between(0, limit)
		c.journal.event("delay the link from %s to %s by %v", nodes[0], nodes[1], delay)
		c.net.SetDelay(nodes[0].host, nodes[1].host, delay)
	}
}

// onSlowLinks returns a fault that injects f while a few links are slow, though not slow enough to count as a failure.
// That leaves more transactions half finished when f strikes.
func onSlowLinks(f fault) fault {
	return func(c *cluster) {
		c.slowDown(80 * time.Millisecond)
		time.Sleep(c.between(200*time.Millisecond, 500*time.Millisecond))
		f(c)
		c.repairLinks()
	}
}
