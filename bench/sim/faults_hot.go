package sim

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

var hotSlot = int(slot.Of([]byte(hashTag)))

// hotLayout shows the roles of the nodes for the keys with hashTag.
type hotLayout struct {
	layout
	owner  *machine
	others []*machine // in random order
}

// onHotKeys returns a fault that calls f with the current layout.
func onHotKeys(f func(*cluster, hotLayout)) fault {
	return func(c *cluster) {
		if l, ok := c.currentLayout(); ok {
			owner := l.machines[l.shardOf(hotSlot).Primary]
			f(c, hotLayout{l, owner, slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return m == owner })})
		}
	}
}

// bystanders returns the nodes that have no copy of the hot keys.
func (l hotLayout) bystanders() []*machine {
	return slices.DeleteFunc(slices.Clone(l.others), func(m *machine) bool {
		return slices.Contains(l.shardOf(hotSlot).InSync, l.node(m).Number)
	})
}

var (
	crashOwner   = onHotKeys(func(c *cluster, l hotLayout) { c.stopAndRestart([]*machine{l.owner}, c.kill) })
	restartOwner = onHotKeys(func(c *cluster, l hotLayout) { c.stopAndRestart([]*machine{l.owner}, c.terminate) })
)

// moveHotKeys starts a move to another node, which is a switchover if that node is the replica.
var moveHotKeys = onHotKeys(func(c *cluster, l hotLayout) {
	c.request(l.owner, "TROUPE", "MOVE", strconv.Itoa(l.shardOf(hotSlot).Shard), l.others[0].name)
})

// relocateHotKeys moves, switches over or splits the shard of the hot keys several times.
func relocateHotKeys(c *cluster) {
	for i := 0; i < 6 && c.settle(); i++ {
		anyOf(moveHotKeys, moveHotKeys, splitAnd(func(*cluster) {}))(c)
		time.Sleep(c.between(100*time.Millisecond, 400*time.Millisecond))
	}
}

func crashDuringHotMove(c *cluster) {
	moveHotKeys(c)
	time.Sleep(c.between(0, 50*time.Millisecond))
	crashOne(c)
}

// resetOwner resets the peer connections between the owner and other nodes in quick succession.
var resetOwner = onHotKeys(func(c *cluster, l hotLayout) {
	for range 15 {
		c.resetPeers(pick(c.random, l.others), l.owner, c.random.IntN(2) == 0)
		time.Sleep(c.between(0, 400*time.Millisecond))
	}
})

// resetPeers resets the peer connections between two nodes. Unless bothEnds is set, b does not notice at once.
func (c *cluster) resetPeers(a, b *machine, bothEnds bool) {
	c.journal.event("reset the peer connections of %s with %s (both ends: %t)", a, b, bothEnds)
	if bothEnds {
		c.net.Reset(a.host, b.host, PeerPort)
	} else {
		c.net.ResetOneEnd(a.host, b.host, PeerPort)
	}
}

// resetDelay is long enough for a call to reach its owner, and much shorter than 100 ms.
const resetDelay = 25 * time.Millisecond

// sendAndReset sends commands through a node, and resets its peer connections to the owner after resetDelay. It returns
// the last reply. It returns false if the client's connection broke, because nothing is promised then.
func (c *cluster) sendAndReset(via, owner *machine, bothEnds bool, commands ...[]string) (client.Value, bool) {
	conn := c.connect(via)
	defer conn.close()
	reset := time.AfterFunc(resetDelay, func() { c.resetPeers(via, owner, bothEnds) })
	replies, err := conn.pipeline(commands...)
	last := replies[len(replies)-1]
	c.journal.event("%q returned %q, error %v", commands, last.Format(), err)
	if reset.Stop() {
		c.journal.fail(fmt.Errorf("%q did not wait until the reset", commands))
	}
	return last, err == nil
}

// resetBehindLock resets the connection of a call that waits on its owner for the lock of a slow transaction. Whatever
// the reply is, the call must not take effect after it. Each call also increments a second key, because a read of the
// locked key would wait behind the call.
var resetBehindLock = onHotKeys(func(c *cluster, l hotLayout) {
	const (
		locked, result = hashTag + "locked", hashTag + "result"
		script         = "if redis.call('INCR', ARGV[1]) > 0 then return redis.call('INCR', ARGV[2]) end"
	)
	via, coordinator := l.bystanders()[0], l.bystanders()[1]
	remote, both := l.keyOn(via), transaction([]string{"INCR", locked}, []string{"INCR", result})
	r := c.newLoadRun(hashTag, []*machine{l.owner})
	read := func() int { return integer(r.admin.do("GET", result)) + integer(r.admin.do("GET", remote)) }
	for _, call := range [][][]string{
		{{"EVAL", script, "1", locked, locked, result}},
		{{"EVAL", script, "1", locked, locked, remote}},
		{{"EVAL", script, "0", locked, result}},
		both,
		append([][]string{{"WATCH", result}}, both...),
	} {
		for _, bothEnds := range []bool{true, false} {
			awaitRelease := c.holdLock(l, coordinator, locked)
			reply, ok := c.sendAndReset(via, l.owner, bothEnds, call...)
			first := read()
			awaitRelease()
			if ok && read() != first {
				r.fail("%q returned %s, but took effect after the next read", call, reply.Format())
			}
		}
	}
	r.finish(func() {})
})

// holdLock returns once a transaction of another node has locked a hot key. A slow link delays its commit.
func (c *cluster) holdLock(l hotLayout, coordinator *machine, key string) (awaitRelease func()) {
	const delay = 300 * time.Millisecond
	c.net.SetDelay(coordinator.host, l.owner.host, delay)
	var holder sync.WaitGroup
	holder.Go(func() { c.request(coordinator, "MSET", key, "0", l.keyOn(coordinator), "0") })
	time.Sleep(delay + resetDelay)
	return func() {
		holder.Wait()
		c.repairLinks()
		time.Sleep(redialTime)
	}
}
