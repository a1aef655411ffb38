package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

// starvedScenarios have nodes that respond, but slowly.
var starvedScenarios = []*Scenario{
	starved(Scenario{Name: "starved-node", Nodes: []int{3, 4}}, relieve(starveOne)),
	starved(Scenario{Name: "starved-node-on-disk", Sync: "everysec"}, relieve(starveOne)),
	starved(Scenario{Name: "starved-node-factor-1", ReplicationFactor: 1}, relieve(starveOne)),
	starved(Scenario{Name: "starved-node-factor-3", ReplicationFactor: 3}, relieve(starveOne)),
	starved(Scenario{Name: "starved-hub", placement: "dense"}, relieve(starveOne)),
	starved(Scenario{Name: "starved-network", Sync: "everysec"}, relieve(delayOne)),
	starved(Scenario{Name: "starved-disk", Sync: "always"}, relieve(slowOneDisk)),
	starved(Scenario{Name: "starved-node-and-crash", Sync: "always"}, starveAndCrash),
	starved(Scenario{Name: "starved-node-and-blackout", Sync: "everysec"}, starveAndCutPower),
	starved(Scenario{Name: "starved-nodes"}, starveAll),
	starved(Scenario{Name: "starved-by-load", placement: "dense"}, overloadHub),
}

// starved completes a scenario with one fault. It has few clients, because relief takes a long time.
func starved(s Scenario, inject fault) *Scenario {
	if s.Nodes == nil {
		s.Nodes = []int{3}
	}
	s.ReplicationFactor, s.faults, s.faultCount, s.clients = cmp.Or(s.ReplicationFactor, 2), []fault{inject}, 1, 4
	return &s
}

// detectionTime is the longest that the cluster takes to quarantine a slow node.
const detectionTime = 25 * time.Second

// slowdown makes a node slow until restore is called.
type slowdown func(c *cluster, m *machine) (restore func())

// starve lets a node run for a tenth of each period, in which it uses the given processor time.
func (c *cluster) starve(m *machine, period, cpuTime time.Duration) (restore func()) {
	c.journal.event("let %s run for a tenth of every %v", m, period)
	var restored atomic.Bool
	var pauses sync.WaitGroup
	p := m.process
	pauses.Go(func() {
		for !restored.Load() {
			p.network.Pause()
			p.clock.Pause()
			time.Sleep(period * 9 / 10)
			p.cpuTime.Add(int64(cpuTime))
			p.network.Resume()
			p.clock.Resume()
			time.Sleep(period / 10)
		}
	})
	return func() {
		restored.Store(true)
		pauses.Wait()
		c.journal.event("let %s run", m)
	}
}

func starveOne(c *cluster, m *machine) (restore func()) {
	period := pick(c.random, []time.Duration{300 * time.Millisecond, time.Second})
	return c.starve(m, period, period/10)
}

func delayOne(c *cluster, m *machine) (restore func()) {
	d := c.between(100*time.Millisecond, 400*time.Millisecond)
	c.journal.event("delay all packets from %s by %v", m, d)
	for _, other := range c.machines {
		if other != m {
			c.net.SetDelay(m.host, other.host, d)
		}
	}
	return c.repairLinks
}

func slowOneDisk(c *cluster, m *machine) (restore func()) {
	c.setSyncTime(c.between(200*time.Millisecond, 900*time.Millisecond), m)
	return c.repairDisks
}

// relieve returns a fault that slows a primary down. The cluster must move all data away from it, and give it data
// again afterwards.
func relieve(slowDown slowdown) fault {
	return func(c *cluster) {
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		m := l.machines[pick(c.random, l.status.Shards).Primary]
		restore := slowDown(c, m)
		if c.awaitRelief(m) {
			c.expectLatency(l, c.anyBut(m), "INCR", normalLatency, 2*time.Second)
			c.expectOtherMaster(m)
		}
		restore()
		c.endQuarantine()
	}
}

// expectOtherMaster fails the run unless a node directs Sentinel clients to another node. It repeats the query after an
// error, because a slow node may be restarting or briefly lack its lease.
func (c *cluster) expectOtherMaster(m *machine) {
	c.retry("a reply to SENTINEL", func() error {
		conn := c.connect(m)
		defer conn.close()
		v, err := conn.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any")
		if err == nil && string(v.Elems[0].Text) == m.host.IP().String() {
			c.journal.fail(fmt.Errorf("%s names itself as the master", m))
		}
		return err
	})
}

// anyBut returns a running node other than m.
func (c *cluster) anyBut(m *machine) *machine {
	return slices.DeleteFunc(c.shuffled(), func(other *machine) bool { return other == m })[0]
}

// awaitRelief waits until a node is quarantined and has no shard or replica. The shards of a hub must never be on two
// other nodes in the meantime.
func (c *cluster) awaitRelief(m *machine) bool {
	via := c.anyBut(m)
	defer c.journal.event("the wait for the relief of %s has ended", m)
	return c.retry("the slow node to be relieved", func() error {
		status, err := c.status(via)
		if err != nil {
			return err
		}
		slow, successors := layout{status: status}.node(m), 0
		for _, n := range status.Nodes {
			if n.Number != slow.Number && n.Shards > 0 {
				successors++
			}
			if slices.Contains(n.InSync, slow.Number) {
				err = fmt.Errorf("it is a replica of %s", n.Name)
			}
		}
		for _, shard := range status.Shards {
			if slices.Contains(shard.InSync, slow.Number) || slices.Contains(shard.Syncing, slow.Number) {
				err = fmt.Errorf("it has a copy of shard %d", shard.Shard)
			}
		}
		if len(status.Moves)+len(status.Planned) > 0 { // A move waits for the transactions of the slow node's clients.
			err = errors.New("shards are moving")
		}
		if successors > 1 && c.scenario.placement == "dense" {
			c.journal.fail(errors.New("the hub has several successors"))
		}
		if !slow.Quarantined || slow.Shards > 0 {
			return fmt.Errorf("it has %d shards (quarantined: %t)", slow.Shards, slow.Quarantined)
		}
		return err
	})
}

func isQuarantined(n control.NodeStatus) bool { return n.Quarantined }

// endQuarantine does what an operator does who has fixed a slow node.
func (c *cluster) endQuarantine() {
	c.retry("the quarantine to end", func() error {
		via := c.running()[0]
		status, err := c.status(via)
		if err == nil && slices.ContainsFunc(status.Nodes, isQuarantined) {
			_, err = c.command(via, "TROUPE", "REBALANCE")
			return cmp.Or(err, errors.New("a node is quarantined"))
		}
		return err
	})
}

// starveAndCrash crashes another node before, during or after the relief of a slow one.
func starveAndCrash(c *cluster) {
	nodes := c.shuffled()
	restore := starveOne(c, nodes[0])
	time.Sleep(c.between(10*time.Second, detectionTime))
	c.stopAndRestart(nodes[1:2], c.kill)
	restore()
	c.endQuarantine()
}

// starveAndCutPower cuts the power of all machines while one takes no part in recovery points.
func starveAndCutPower(c *cluster) {
	m := c.shuffled()[0]
	restore := starveOne(c, m)
	c.awaitRelief(m)
	restore()
	c.settle()
	time.Sleep(3 * time.Second)
	c.cutAllPower()
	c.endQuarantine()
}

func starveAll(c *cluster) {
	if l, ok := c.balancedLayout(); ok {
		c.expectNoRelief(l, c.machines, 0)
	}
}

func overloadHub(c *cluster) {
	if l, ok := c.balancedLayout(); ok {
		c.expectNoRelief(l, []*machine{l.machines[l.status.Shards[0].Primary]}, 1)
	}
}

// expectNoRelief slows nodes down while they use the given number of cores, which must cause no quarantine or failover.
func (c *cluster) expectNoRelief(l layout, nodes []*machine, cores time.Duration) {
	var restores []func()
	for _, m := range nodes {
		period := c.between(100*time.Millisecond, 200*time.Millisecond)
		restores = append(restores, c.starve(m, period, cores*period))
	}
	time.Sleep(detectionTime)
	for _, restore := range restores {
		restore()
	}
	if now, ok := c.currentLayout(); ok && slices.ContainsFunc(now.status.Nodes, isQuarantined) {
		c.journal.fail(errors.New("a node is quarantined"))
	}
	c.expectNoFailover(l)
}
