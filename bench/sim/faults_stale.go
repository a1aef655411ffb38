package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// The faults in this file destroy the only up-to-date copy of some shards. An older copy on another node's disk must
// then provide the writes that it has.

// destroySuccessor fails a primary over, and destroys its successor before the shards have a new replica. The primary
// has either crashed, or is isolated and learns of the failover while it is still running.
func destroySuccessor(c *cluster) {
	l, primary, ok := c.withProbes()
	if !ok {
		return
	}
	successor, shard := l.replicaOf(primary), l.shardOn(primary)
	c.net.SetDelay(successor.host, l.replicaOf(successor).host, 100*time.Millisecond) // This prolongs the full sync.
	crashes := c.random.IntN(2) == 0
	if crashes {
		c.crash(primary)
	} else {
		others := slices.DeleteFunc(c.running(), func(m *machine) bool { return m == primary })
		c.journal.event("isolate %s", primary)
		for _, m := range others {
			c.net.Cut(primary.host, m.host)
			c.net.Cut(m.host, primary.host)
		}
	}
	ok = c.retry("the failover", func() error {
		status, err := c.status(successor)
		if err == nil && status.Shards[shard.Shard].Primary == shard.Primary {
			return errors.New("the shard has the same primary")
		}
		return err
	})
	if !ok {
		return
	}
	c.destroy(successor)
	c.repairLinks()
	if crashes {
		c.restart(primary)
	}
	c.removeLastHolder(l, primary, successor)
}

// destroySwitchoverTarget is like destroySuccessor, but the primary stops gracefully.
func destroySwitchoverTarget(c *cluster) {
	if l, primary, ok := c.withProbes(); ok {
		c.terminate(primary)
		c.destroy(l.replicaOf(primary))
		c.restart(primary)
		c.removeLastHolder(l, primary, l.replicaOf(primary))
	}
}

// destroyAfterStaggeredStop stops the nodes one after another, so that the first ones hand off their shards. One of the
// last nodes then loses its disk.
func destroyAfterStaggeredStop(c *cluster) {
	l, _, ok := c.withProbes()
	if !ok {
		return
	}
	nodes := c.shuffled()
	for _, m := range nodes {
		c.beginShutdown(m)
		time.Sleep(c.between(50*time.Millisecond, time.Second))
	}
	for _, m := range nodes {
		m.awaitExit()
	}
	destroyed := pick(c.random, nodes[1:])
	c.journal.event("destroy the disk of %s", destroyed)
	destroyed.disk = vfs.NewMemory()
	for _, m := range nodes {
		if m != destroyed {
			c.restart(m)
		}
	}
	c.removeLastHolder(l, nodes[0], destroyed)
}

// removeLastHolder removes a destroyed node that served the shards of former. That node may crash once more, so that it
// must find its copies in its journal, before or after its promotion.
func (c *cluster) removeLastHolder(l layout, former, holder *machine) {
	maybeCrash := func() {
		if c.random.IntN(3) == 0 {
			c.stopAndRestart([]*machine{former}, c.kill)
		}
	}
	time.Sleep(c.between(4*time.Second, 12*time.Second))
	maybeCrash()
	time.Sleep(6 * time.Second)
	c.insist(c.running()[0], "TROUPE", "REMOVE", holder.name, "YES")
	maybeCrash()
	c.expectProbes(l)
	c.restart(holder)
}
