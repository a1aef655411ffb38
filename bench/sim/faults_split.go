package sim

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// splitRequest is a split that the operator is about to ask for.
type splitRequest struct {
	source, target *machine
	shard, shards  int // the shard to split, and the number of shards before the split
}

func (r splitRequest) command() []string {
	return []string{"TROUPE", "SPLIT", strconv.Itoa(r.shard), r.target.name}
}

// chooseSplit chooses a shard and a node for its child, which may be the shard's primary. It prefers large shards,
// because they have more of the clients' keys. It returns false if the run has failed.
func (c *cluster) chooseSplit() (r splitRequest, ok bool) {
	l, ok := c.currentLayout()
	if !ok {
		return r, false
	}
	shard := l.shardOf(c.random.IntN(topology.SlotCount))
	if c.scenario.hotKeys {
		shard = l.shardOf(hotSlot)
	}
	target := pick(c.random, c.dataNodes())
	return splitRequest{l.machines[shard.Primary], target, shard.Shard, len(l.status.Shards)}, true
}

// completeSplit splits a shard, and fails the run if no attempt succeeds.
func completeSplit(c *cluster) {
	r, ok := c.chooseSplit()
	if !ok {
		return
	}
	c.retry("a shard to split", func() error {
		status, err := c.status(r.target)
		if err != nil || len(status.Shards) > r.shards {
			return err
		}
		if len(status.Moves) == 0 {
			c.request(r.target, r.command()...)
		}
		return fmt.Errorf("there are still %d shards", r.shards)
	})
}

func splitShards(c *cluster) {
	for range 3 {
		completeSplit(c)
	}
}

// duringSplit starts a split, and calls f while it runs or just after it has ended.
func (c *cluster) duringSplit(f func(splitRequest)) {
	if r, ok := c.chooseSplit(); ok {
		c.journal.event("shard %d of %d is on %s", r.shard, r.shards, r.source)
		c.request(r.target, r.command()...)
		time.Sleep(c.between(0, pick(c.random, []time.Duration{20, 60, 200})*time.Millisecond))
		f(r)
	}
}

// splitAnd returns a fault that injects f during a split.
func splitAnd(f fault) fault {
	return func(c *cluster) { c.duringSplit(func(splitRequest) { f(c) }) }
}

func crashSourceOfSplit(c *cluster) {
	c.duringSplit(func(r splitRequest) { c.stopAndRestart([]*machine{r.source}, c.kill) })
}

func crashTargetOfSplit(c *cluster) {
	c.duringSplit(func(r splitRequest) { c.stopAndRestart([]*machine{r.target}, c.kill) })
}

// terminateTargetOfSplit stops the target gracefully, possibly before it has applied the commit.
func terminateTargetOfSplit(c *cluster) {
	if r, ok := c.chooseSplit(); ok {
		c.request(r.target, r.command()...)
		c.stall(r.target, CatalogWatcher, c.between(0, 1500*time.Millisecond))
		time.Sleep(c.between(0, 200*time.Millisecond))
		c.stopAndRestart([]*machine{r.target}, c.terminate)
	}
}

// splitBehindStall splits shards while one node is slow to learn of it.
func splitBehindStall(c *cluster) {
	c.stall(c.shuffled()[0], CatalogWatcher, c.between(0, 1500*time.Millisecond))
	splitShards(c)
}

// splitBeforeCheckpoint switches a shard over and splits it before the new primary has a checkpoint of the shard.
// Then all nodes crash.
func splitBeforeCheckpoint(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	source, target := c.dataNodes()[0], c.dataNodes()[1]
	delayCheckpoints(target, 5*time.Second)
	c.moveShard(l, source, target)
	c.insist(target, "TROUPE", "SPLIT", strconv.Itoa(l.shardOn(source).Shard), target.name)
	time.Sleep(c.between(0, time.Second))
	target.disk.SetFail(nil)
	crashAll(c)
}

// reuseChildNumber pauses the target of a split until another split has taken the child's number. The paused node and
// its replicas may still hold the first child when they receive the second, and when a node then crashes.
func reuseChildNumber(c *cluster) {
	first, ok := c.chooseSplit()
	if !ok {
		return
	}
	c.request(first.target, first.command()...)
	time.Sleep(c.between(0, 20*time.Millisecond))
	resume := c.pause(first.target)
	time.Sleep(5 * time.Second)
	other := slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return m == first.target })[0]
	c.request(other, "TROUPE", "SPLIT", strconv.Itoa(c.random.IntN(first.shards)), other.name)
	time.Sleep(c.between(0, 300*time.Millisecond))
	resume()
	if c.settle() {
		c.request(other, "TROUPE", "MOVE", strconv.Itoa(first.shards), first.target.name)
		if c.settle() {
			crashOne(c)
		}
	}
}

// splitWhileInDoubt asks for splits while transactions wait for a home that has crashed.
func splitWhileInDoubt(c *cluster) {
	c.delayAllLinks()
	home := c.shuffled()[0]
	c.kill(home)
	c.repairLinks()
	time.Sleep(4 * time.Second)
	for range 4 {
		c.duringSplit(func(splitRequest) { time.Sleep(500 * time.Millisecond) })
	}
	c.restart(home)
}

// moveHalvesBehindStall moves both halves of a shard before one node has learned of the split. Then a node crashes.
func moveHalvesBehindStall(c *cluster) {
	c.stall(c.shuffled()[0], CatalogWatcher, c.between(500*time.Millisecond, 1500*time.Millisecond))
	c.duringSplit(func(r splitRequest) {
		time.Sleep(100 * time.Millisecond)
		for _, shard := range []int{r.shards, r.shard} {
			c.request(r.target, "TROUPE", "MOVE", strconv.Itoa(shard), c.shuffled()[0].name)
		}
		time.Sleep(c.between(0, 200*time.Millisecond))
		crashOne(c)
	})
}

// blackoutDuringSplit cuts the power of all machines at a time when the cluster may have no recovery point.
func blackoutDuringSplit(c *cluster) {
	time.Sleep(3 * time.Second) // The initial data must be durable.
	c.duringSplit(func(splitRequest) { c.stopAndRestart(c.shuffled(), c.cutPower) })
}

// splitDuringCheckpoints returns a fault that injects f during a split, while slow checkpoints keep running.
func splitDuringCheckpoints(f fault) fault {
	return func(c *cluster) {
		c.insist(c.running()[0], "CONFIG", "SET", "auto-aof-rewrite-min-size", "1")
		for _, m := range c.dataNodes() {
			delayCheckpoints(m, c.between(0, 300*time.Millisecond))
			c.request(m, "BGREWRITEAOF")
		}
		splitAnd(f)(c)
		for _, m := range c.machines {
			m.disk.SetFail(nil)
		}
	}
}

// splitThroughout returns a fault that asks for splits at random times during f and the recovery from it.
func splitThroughout(f fault) fault {
	return func(c *cluster) {
		var requests sync.WaitGroup
		for range 8 {
			if r, ok := c.chooseSplit(); ok {
				delay := c.between(0, 6*time.Second)
				requests.Go(func() {
					time.Sleep(delay)
					c.request(r.target, r.command()...)
				})
			}
		}
		f(c)
		requests.Wait()
	}
}

// growAndCrash adds a node, and crashes one while the cluster is moving and splitting shards for it. The slots must end
// up balanced.
func growAndCrash(c *cluster) {
	addNode(c)
	if !c.settle() {
		return
	}
	c.request(c.shuffled()[0], "TROUPE", "REBALANCE")
	time.Sleep(c.between(0, 1500*time.Millisecond))
	crashOne(c)
	if !c.settle() {
		return
	}
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	slots, limit := map[topology.MemberNumber]int{}, topology.SlotCount/len(l.status.Nodes)*11/10
	for _, s := range l.status.Shards {
		if slots[s.Primary] += s.LastSlot - s.FirstSlot + 1; slots[s.Primary] > limit {
			c.journal.fail(fmt.Errorf("%s has more than %d slots", l.machines[s.Primary], limit))
		}
	}
}

// anyOf returns a fault that injects one of the given faults.
func anyOf(faults ...fault) fault { return func(c *cluster) { pick(c.random, faults)(c) } }
