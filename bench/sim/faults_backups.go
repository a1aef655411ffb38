package sim

import (
	"fmt"
	"sync"
	"time"
)

// delayHolds makes the leader's messages reach one node late. Clients then have time to write on the other nodes after
// their positions have been taken, and on that node before its position is.
func delayHolds(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	late, delay := c.follower(l), c.between(60*time.Millisecond, 150*time.Millisecond)
	c.journal.event("delay the link from %s to %s by %v", l.leader(), late, delay)
	c.net.SetDelay(l.leader().host, late.host, delay)
	time.Sleep(6 * time.Second)
	c.repairLinks()
}

// maxWaitForHungNode is how long a round may delay a write on one node because another node hangs.
const maxWaitForHungNode = 500 * time.Millisecond

// hangDuringRounds pauses a node several times, in different phases of a round but too briefly for a failover. Writes
// to the leader's own keys must continue.
func hangDuringRounds(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	hung, key, client := c.follower(l), l.keyOn(l.leader()), c.connect(l.leader())
	defer client.close()
	done := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for {
			began := time.Now()
			if _, err := client.do("INCR", key); err != nil || time.Since(began) > maxWaitForHungNode {
				c.journal.fail(fmt.Errorf("a write took %v while %s was hanging: %v", time.Since(began), hung, err))
			}
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	for range 5 {
		resume := c.pause(hung)
		time.Sleep(800 * time.Millisecond)
		resume()
		time.Sleep(c.between(time.Second, 1500*time.Millisecond))
	}
	close(done)
	writer.Wait()
}
