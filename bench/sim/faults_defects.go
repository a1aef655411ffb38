package sim

import "time"

// delayAllLinks slows down every link, so that most transactions are half finished at any moment.
func (c *cluster) delayAllLinks() {
	delay := c.between(5*time.Millisecond, 30*time.Millisecond)
	c.journal.event("delay all links by %v", delay)
	for _, a := range c.machines {
		for _, b := range c.machines {
			if a != b {
				c.net.SetDelay(a.host, b.host, delay)
			}
		}
	}
	time.Sleep(c.between(300*time.Millisecond, time.Second))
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
