package sim

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// The faults in this file aim at clusters in which the shards of one node have different replicas.

// withSpread adds a variant of each named scenario with at least five unequal nodes in three zones, each of which
// spreads its replicas over several others.
func withSpread(scenarios []*Scenario, names ...string) []*Scenario {
	for _, name := range names {
		s := *scenarios[slices.IndexFunc(scenarios, func(s *Scenario) bool { return s.Name == name })]
		s.Name, s.Nodes, s.spread, s.shards = "spread-"+name, []int{5, 6}, 3, 20
		s.zones = []string{"a", "b", "c", "a", "b", "c"}
		s.maxMemory = []string{"400mb", "800mb", "600mb", "1200mb", "500mb", "700mb"}
		scenarios = append(scenarios, &s)
	}
	return scenarios
}

func (c *cluster) setSpread(spread int) {
	c.insist(c.running()[0], "CONFIG", "SET", "replica-spread", strconv.Itoa(spread))
}

// whileReplacingReplicas returns a fault that injects f while shards are getting other replicas.
func whileReplacingReplicas(f fault) fault {
	return func(c *cluster) {
		time.Sleep(3 * time.Second) // A recovery point must cover the previous replicas.
		c.setSpread(c.scenario.ReplicationFactor - 1 + c.random.IntN(3))
		c.request(c.running()[0], "TROUPE", "REBALANCE")
		time.Sleep(c.between(0, time.Second))
		f(c)
	}
}

// failAnyTwo stops a node, and up to two seconds later one of its replicas. Every key must be available without them.
func failAnyTwo(c *cluster) {
	l, first, ok := c.withProbes()
	if !ok {
		return
	}
	stops := []func(*machine){c.crash, c.cutPower, c.terminate}
	pick(c.random, stops)(first)
	time.Sleep(c.between(0, pick(c.random, []time.Duration{500 * time.Millisecond, 2 * time.Second})))
	pick(c.random, stops[:2])(l.machines[pick(c.random, l.node(first).InSync)])
	c.expectProbes(l)
	c.restartStopped()
}

// failWhileLinking ends a primary while the links between its replicas are slow, and then crashes one of the replicas.
// The new primaries have usually not opened their shards yet, because they are still linking to each other.
func failWhileLinking(c *cluster) {
	l, primary, ok := c.withProbes()
	if !ok {
		return
	}
	replicas := l.node(primary).InSync
	for _, from := range replicas {
		for _, to := range replicas {
			delay := c.between(20*time.Millisecond, 60*time.Millisecond)
			c.net.SetDelay(l.machines[from].host, l.machines[to].host, delay)
		}
	}
	if c.random.IntN(2) == 0 {
		c.kill(primary)
	} else {
		c.beginShutdown(primary)
	}
	successor := c.awaitChange(l, primary)
	if successor == nil {
		return
	}
	time.Sleep(c.between(0, 300*time.Millisecond))
	c.kill(pick(c.random, []*machine{successor, l.machines[pick(c.random, replicas)]}))
	if primary.process != nil {
		primary.awaitExit()
	}
	c.expectProbes(l)
	c.repairLinks()
	c.restartStopped()
}

// pollStatus asks a node other than the given one for its status until done returns true. It does so often enough to
// time what happens next. It returns nil if the run has failed.
func (c *cluster) pollStatus(
	what string, except *machine, done func(*control.ClusterStatus) bool,
) *control.ClusterStatus {
	via := c.running()[slices.IndexFunc(c.running(), func(m *machine) bool { return m != except })]
	for deadline := time.Now().Add(settleTimeout); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if status, err := c.status(via); err == nil && done(status) {
			return status
		}
	}
	c.journal.fail(errors.New("timed out waiting for " + what))
	return nil
}

// successorsOf returns the primaries that status shows for the shards that a node served in l, without duplicates.
func (l layout) successorsOf(m *machine, status *control.ClusterStatus) (primaries []topology.MemberNumber) {
	for i, shard := range l.status.Shards {
		if next := status.Shards[i].Primary; l.machines[shard.Primary] == m && next != shard.Primary {
			primaries = append(primaries, next)
		}
	}
	slices.Sort(primaries)
	return slices.Compact(primaries)
}

// awaitChange returns the first node that takes over a shard of m, or nil if the run has failed.
func (c *cluster) awaitChange(l layout, m *machine) *machine {
	status := c.pollStatus("a change of primary", m, func(st *control.ClusterStatus) bool {
		return l.successorsOf(m, st) != nil
	})
	if status == nil {
		return nil
	}
	return l.machines[l.successorsOf(m, status)[0]]
}

// fullest returns the node with the most shards.
func (l layout) fullest() *machine {
	return l.machines[slices.MaxFunc(l.status.Nodes, func(a, b control.NodeStatus) int {
		return a.Shards - b.Shards
	}).Number]
}

// expectSpreadFailover crashes a node with several shards. The failover itself must give them to at least two nodes.
func expectSpreadFailover(c *cluster) {
	l, _, ok := c.withProbes()
	if !ok {
		return
	}
	failed := l.fullest()
	c.crash(failed)
	status := c.pollStatus("the failover", failed, func(st *control.ClusterStatus) bool {
		return l.successorsOf(failed, st) != nil
	})
	if status != nil && len(l.successorsOf(failed, status)) < 2 {
		c.journal.fail(fmt.Errorf("one node has received all %d shards of %s", l.node(failed).Shards, failed))
	}
	c.expectProbes(l)
	c.restart(failed)
}

// The data and the network of expectParallelRepair, in which a node needs about four seconds to send all of its shards.
const (
	repairShardBytes = 1 << 20
	repairBandwidth  = 1 << 20 // bytes per second
)

// expectParallelRepair times the repair after a crash with replica-spread 1, and then with 4, which must take at most
// half as long.
func expectParallelRepair(c *cluster) {
	c.insist(c.running()[0], "CONFIG", "SET", "auto-split", "no")
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	for _, shard := range l.status.Shards {
		for i := range 8 { // A snapshot can then pause within the shard.
			key := fmt.Sprintf("{%s}%d", keyIn(shard), i)
			c.insist(l.leader(), "SETRANGE", key, strconv.Itoa(repairShardBytes/8), "x")
		}
	}
	narrow, wide := c.timeRepair(1), c.timeRepair(4)
	c.journal.event("the repair took %v with a spread of 1, and %v with a spread of 4", narrow, wide)
	if wide > narrow/2 {
		c.journal.fail(fmt.Errorf("the repair took %v with a spread of 4, and %v with a spread of 1", wide, narrow))
	}
}

// timeRepair crashes a node, and returns the time from its failover until every shard has a replica again. The node
// returns without its data.
func (c *cluster) timeRepair(spread int) time.Duration {
	c.setSpread(spread)
	time.Sleep(5 * time.Second) // The leader must have the sizes of all shards.
	l, ok := c.balancedLayout()
	if !ok {
		return 0
	}
	failed := l.fullest()
	c.setBandwidth(repairBandwidth)
	c.crash(failed)
	c.awaitChange(l, failed)
	began := time.Now()
	c.pollStatus("the repair", failed, func(st *control.ClusterStatus) bool {
		return !slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return s.UnderReplicated })
	})
	took := time.Since(began)
	c.setBandwidth(0)
	c.restart(failed)
	c.settle()
	return took
}

func (c *cluster) setBandwidth(bytesPerSecond int) {
	for _, m := range c.machines {
		m.host.SetBandwidth(bytesPerSecond)
	}
}
