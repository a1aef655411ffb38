package sim

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// request sends an operator's command, which the cluster may refuse.
func (c *cluster) request(via *machine, args ...string) {
	c.journal.event("send %v to %s", args, via)
	if _, err := c.command(via, args...); err != nil {
		c.journal.event("the command failed: %v", err)
	}
}

// insist repeats an operator's command until it succeeds.
func (c *cluster) insist(via *machine, args ...string) {
	c.journal.event("send %v to %s", args, via)
	c.retry(fmt.Sprint(args, " to succeed"), func() error {
		_, err := c.command(via, args...)
		return err
	})
}

// rebalance spreads the shards evenly, and reports whether the cluster has settled. The cluster would rebalance by
// itself a few seconds later, but until then few transactions would span nodes.
func (c *cluster) rebalance() bool {
	via := c.shuffled()[0]
	c.request(via, "TROUPE", "REBALANCE")
	return c.retry("the shards to be balanced", func() error {
		status, err := c.status(via)
		if err == nil && status.Placement.Reason == "" {
			err = errors.New("the leader has not reported its plan")
		} else if err == nil && len(status.Planned)+len(status.Moves) > 0 {
			err = fmt.Errorf("%d moves are planned and %d are running", len(status.Planned), len(status.Moves))
		}
		return err
	}) && c.settle()
}

// addNode starts a node on a new machine, which makes the cluster rebalance. No client connects to the new node.
func addNode(c *cluster) {
	m := c.addMachine()
	c.journal.event("add %s", m)
	m.start(0)
}

// drainNode moves all shards off a node, and then restarts it.
func drainNode(c *cluster) {
	m := pick(c.random, c.dataNodes())
	c.request(c.shuffled()[0], "TROUPE", "DRAIN", m.name)
	c.outage()
	c.stopAndRestart([]*machine{m}, c.terminate)
}

// moveShards moves a few shards at the same time.
func moveShards(c *cluster) {
	for range 3 {
		c.requestMove()
		time.Sleep(c.between(0, 300*time.Millisecond))
	}
}

// requestMove asks for a random shard to be moved to a random node, and returns that node.
func (c *cluster) requestMove() (target *machine) {
	shard, target := c.random.IntN(c.shards), pick(c.random, c.dataNodes())
	c.request(target, "TROUPE", "MOVE", strconv.Itoa(shard), target.name)
	return target
}

// crashDuringMove crashes the source, the target or a bystander of a shard move.
func crashDuringMove(c *cluster) {
	c.requestMove()
	time.Sleep(c.between(0, 100*time.Millisecond))
	crashOne(c)
}

func crashTargetOfMove(c *cluster) { c.stopTargetOfMove(c.kill) }

func powerLossOnTargetOfMove(c *cluster) { c.stopTargetOfMove(c.cutPower) }

// stopTargetOfMove stops the target of a shard move at about the time when it becomes the primary.
func (c *cluster) stopTargetOfMove(stop func(*machine)) {
	target := c.requestMove()
	time.Sleep(c.between(0, 100*time.Millisecond))
	c.stopAndRestart([]*machine{target}, stop)
}

// moveShard asks for the first shard of one node to be moved to another.
func (c *cluster) moveShard(l layout, from, to *machine) {
	c.request(from, "TROUPE", "MOVE", strconv.Itoa(l.shardOn(from).Shard), to.name)
}

// swapShards makes two nodes exchange shards while the third, which replicates both, is slow to learn of it. Then one
// of the two crashes.
func swapShards(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	c.stall(nodes[2], CatalogWatcher, c.between(0, 1500*time.Millisecond))
	c.moveShard(l, nodes[0], nodes[1])
	c.moveShard(l, nodes[1], nodes[0])
	time.Sleep(c.between(0, 300*time.Millisecond))
	c.stopAndRestart(nodes[:1], c.kill)
}

// crashSourceBehindStall switches a shard over to a node that is slow to learn of it, and then crashes the old primary.
// The target may be asked to take part in the failover before it has claimed the shard.
func crashSourceBehindStall(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	c.stall(nodes[1], CatalogWatcher, c.between(800*time.Millisecond, 2500*time.Millisecond))
	c.moveShard(l, nodes[0], nodes[1])
	time.Sleep(c.between(50*time.Millisecond, 200*time.Millisecond))
	c.stopAndRestart(nodes[:1], c.kill)
}

// checkpointFile matches the path of a checkpoint that is being written.
var checkpointFile = regexp.MustCompile(`/\d{4}-\w+\.new$`)

// delayCheckpoints delays each write to a checkpoint on m.
func delayCheckpoints(m *machine, delay time.Duration) {
	m.disk.SetFail(func(op, path string) error {
		if op == "write" && checkpointFile.MatchString(path) {
			time.Sleep(delay)
		}
		return nil
	})
}

// switchOverDuringCheckpoint moves a shard while a slow checkpoint is scanning it, and then crashes the target.
func switchOverDuringCheckpoint(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	source, target := c.dataNodes()[0], c.dataNodes()[1]
	// The checkpoint writes during its scan only if the shard is larger than its buffer.
	c.insist(source, "SETRANGE", l.keyOn(source), strconv.Itoa(2<<20), "x")
	delayCheckpoints(source, 500*time.Millisecond)
	c.request(source, "BGREWRITEAOF")
	c.moveShard(l, source, target)
	time.Sleep(c.between(0, 100*time.Millisecond))
	source.disk.SetFail(nil)
	c.stopAndRestart([]*machine{target}, c.kill)
}

// afterCheckpoint returns a fault that injects f during or just after checkpoints on all nodes.
func afterCheckpoint(f fault) fault {
	return func(c *cluster) {
		for _, m := range c.dataNodes() {
			c.request(m, "BGREWRITEAOF")
		}
		time.Sleep(c.between(0, 2*time.Second))
		f(c)
	}
}

// destroy turns a machine off and replaces its disk with an empty one.
func (c *cluster) destroy(m *machine) {
	c.journal.event("destroy %s and its disk", m)
	m.losePower(0)
	m.disk = vfs.NewMemory()
}

// replaceMachine destroys a node. The operator starts a new node with its name, and may remove the old one first.
func replaceMachine(c *cluster) {
	nodes := c.shuffled()
	c.destroy(nodes[0])
	c.outage()
	if c.random.IntN(2) == 0 {
		time.Sleep(4 * time.Second)
		c.insist(nodes[1], "TROUPE", "REMOVE", nodes[0].name)
	}
	c.restart(nodes[0])
}

// loseQuorum destroys all nodes but one. The operator recovers the cluster from the survivor, and starts new nodes.
func loseQuorum(c *cluster) {
	nodes := c.shuffled()
	for _, m := range nodes[1:] {
		c.destroy(m)
	}
	time.Sleep(c.between(4*time.Second, 6*time.Second))
	c.insist(nodes[0], "TROUPE", "RECOVER", "YES")
	for _, m := range nodes[1:] {
		c.restart(m)
	}
}
