package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// cutLinks drops the packets from each node in from to each node in to for a while. If bothWays is set, it also drops
// those in the other direction.
func (c *cluster) cutLinks(from, to []*machine, bothWays bool) {
	c.journal.event("cut the links from %v to %v (both ways: %t)", from, to, bothWays)
	for _, a := range from {
		for _, b := range to {
			c.net.Cut(a.host, b.host)
			if bothWays {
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

// varyDelays keeps changing which links are slow, so that commands for different nodes overtake each other.
func varyDelays(c *cluster) {
	for range 8 {
		c.slowDown(150 * time.Millisecond)
		time.Sleep(500 * time.Millisecond)
		c.repairLinks()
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

// maxLinkOutage is how long one failed link may make a shard unavailable through all nodes.
const maxLinkOutage = 7 * time.Second

// failLinkForLong cuts a link of the catalog's leader, in one or both directions. Every shard must be available through
// some node while the link is still down.
func failLinkForLong(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	a, b := l.leader(), c.follower(l)
	for _, link := range pick(c.random, [][][2]*machine{{{a, b}}, {{a, b}}, {{b, a}}, {{a, b}, {b, a}}}) {
		c.journal.event("cut the link from %s to %s", link[0], link[1])
		c.net.Cut(link[0].host, link[1].host)
	}
	time.Sleep(maxLinkOutage)
	c.expectAvailable(l, "INCR")
	c.repairLinks()
}

// leaveAcrossFailedLink stops a follower gracefully while it cannot reach the other follower. It must move its shards
// to the leader and exit.
func leaveAcrossFailedLink(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	followers := slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return m == l.leader() })
	a, b := followers[0], followers[1]
	c.journal.event("cut the link between %s and %s", a, b)
	c.net.Cut(a.host, b.host)
	c.net.Cut(b.host, a.host)
	time.Sleep(c.between(0, 4*time.Second))
	c.terminate(a)
	c.repairLinks()
	c.restart(a)
}

// failLinksInTurn repeatedly cuts the link between one node and whichever other node leads the catalog.
func failLinksInTurn(c *cluster) {
	var victim *machine
	for range 3 {
		l, ok := c.balancedLayout()
		if !ok || victim == l.leader() {
			return
		}
		victim = cmp.Or(victim, c.follower(l))
		c.journal.event("cut the link between %s and %s", l.leader(), victim)
		c.net.Cut(l.leader().host, victim.host)
		c.net.Cut(victim.host, l.leader().host)
		began := time.Now()
		time.Sleep(4 * time.Second)
		c.expectAvailable(l, "INCR")
		c.repairLinks()
		time.Sleep(time.Since(began)) // TCP doubles its retransmission timeout, so the link can stay silent this long.
	}
}

// isolateOneWayForLong lets the catalog's leader or a follower either only send or only receive. Every shard must be
// available through some node in the meantime.
func isolateOneWayForLong(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	victim, canSend := pick(c.random, []*machine{l.leader(), c.follower(l)}), c.random.IntN(3) > 0
	c.journal.event("isolate %s in one direction (it can still send: %t)", victim, canSend)
	for _, other := range c.machines {
		switch {
		case other == victim:
		case canSend:
			c.net.Cut(other.host, victim.host)
		default:
			c.net.Cut(victim.host, other.host)
		}
	}
	time.Sleep(maxLinkOutage)
	c.expectAvailable(l, "INCR")
	c.repairLinks()
}

// resetBehindStall resets a peer connection while the primary's event loop, which has stalled, has yet to read a write
// from it. If the client receives UNKNOWN, the write must not take effect after the client's next read.
func resetBehindStall(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	primary, key, client := nodes[0], l.keyOn(nodes[0]), c.connect(nodes[1])
	defer client.close()
	for range 4 { // The stall must happen to strike the connection's loop.
		c.stall(primary, EventLoop, 2*time.Second)
		time.AfterFunc(50*time.Millisecond, func() { c.net.Reset(nodes[1].host, primary.host, PeerPort) })
		_, writeErr := client.do("INCR", key)
		first, firstErr := client.do("GET", key)
		time.Sleep(2500 * time.Millisecond)
		second, secondErr := client.do("GET", key)
		if firstErr == nil && secondErr == nil && !bytes.Equal(first.Text, second.Text) {
			c.journal.fail(fmt.Errorf("INCR ended with %q, but took effect after the next read", writeErr))
		}
	}
}

// refuseBehindStall is like resetBehindStall, but a firewall also refuses new connections, so that the primary seems to
// have exited.
func refuseBehindStall(c *cluster) {
	for range 4 { // The stall must happen to strike the connection's loop.
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		primary := l.leader() // No other node dials the leader to fail it over.
		key, entry := l.keyOn(primary), c.follower(l)
		c.stall(primary, EventLoop, 2*time.Second)
		time.AfterFunc(100*time.Millisecond, func() {
			c.net.Reject(entry.host, primary.host)
			c.net.ResetOneEnd(entry.host, primary.host, PeerPort)
		})
		_, writeErr := c.command(entry, "INCR", key)
		first, firstErr := c.command(primary, "GET", key)
		time.Sleep(2500 * time.Millisecond)
		second, secondErr := c.command(primary, "GET", key)
		toldUnknown := writeErr != nil && strings.HasPrefix(writeErr.Error(), "UNKNOWN")
		if toldUnknown && firstErr == nil && secondErr == nil && !bytes.Equal(first, second) {
			c.journal.fail(fmt.Errorf("INCR ended with %q, but took effect after the next read", writeErr))
		}
		c.repairLinks()
		c.settle()
	}
}
