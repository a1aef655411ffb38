package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	// maxDrift is the largest error of a clock's rate. Two clocks then differ by less than the 25% that leases allow.
	maxDrift = 0.1
	// maxClockSkew is the difference between clocks up to which docs/ordering.md promises one time for each call.
	maxClockSkew = time.Second
)

// skewClocks gives every machine's clock a new offset and rate, which it keeps for the rest of the run. The clocks then
// differ by more than maxClockSkew.
func skewClocks(c *cluster) {
	c.wrongClocks = true
	for _, m := range c.machines {
		offset, drift := c.between(-10*time.Second, 10*time.Second), (2*c.random.Float64()-1)*maxDrift
		c.journal.event("set the clock of %s off by %v, with a drift of %.3f", m, offset, drift)
		m.setClock(offset, drift)
	}
}

// advanceEachClock sets one clock at a time ahead, and checks that no restore point lies in the future.
func advanceEachClock(c *cluster) {
	c.wrongClocks = true
	for _, m := range c.shuffled() {
		c.journal.event("set the clock of %s ahead", m)
		m.setClock(10*time.Second, 0)
		time.Sleep(3 * time.Second)
		m.setClock(0, 0)
		latest, _ := archive.New(&c.store.objects).Latest(context.Background()) // A store in memory does not fail.
		if ahead := time.Until(latest.Time); ahead > time.Second {
			c.journal.fail(fmt.Errorf("the newest manifest is %v in the future", ahead))
		}
	}
}

// stepClocks sets the clocks forward and back a few times, within a random fraction of maxClockSkew. They keep their
// last offsets for the rest of the run.
func stepClocks(c *cluster) {
	if c.clockSkew == 0 {
		c.clockSkew = pick(c.random, []time.Duration{maxClockSkew / 100, maxClockSkew / 10, maxClockSkew})
	}
	for range 2 * len(c.machines) {
		m, offset := pick(c.random, c.machines), c.between(-c.clockSkew/2, c.clockSkew/2)
		c.journal.event("set the clock of %s off by %v", m, offset)
		m.setClock(offset, 0)
		time.Sleep(c.between(0, 300*time.Millisecond))
	}
}

// stallCutovers moves shards to a node that is slow to apply each change of the catalog, and so to open them.
func stallCutovers(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	target := nodes[0]
	for _, source := range nodes[1:] {
		c.moveShard(l, source, target)
	}
	for range 5 {
		select {
		case <-c.stall(target, CatalogWatcher, c.between(10*time.Millisecond, 700*time.Millisecond)):
		case <-time.After(time.Second):
		}
	}
	target.process.stall.Store(nil)
}
