package sim

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// slowScenarios have disks that are slow instead of failed.
var slowScenarios = []*Scenario{
	{
		Name: "slow-syncs", Nodes: []int{3, 5}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{slowAllSyncs, slowAllSyncs, slowOneSync}, faultCount: 1, staysHealthy: true,
	},
	{
		Name: "slow-syncs-always", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{slowAllSyncs}, faultCount: 1,
	},
	{
		Name: "slow-syncs-and-faults", Nodes: []int{3, 5}, ReplicationFactor: 2, Sync: "everysec", faultCount: 1,
		faults: []fault{
			electWithSlowSyncs, withSlowSyncs(crashOne), withSlowSyncs(crashAll), withSlowSyncs(isolate),
			withSlowSyncs(gracefulRestart), withSlowSyncs(moveShards),
		},
	},
	{
		Name: "slow-syncs-and-power-loss", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always", faultCount: 1,
		faults: []fault{withSlowSyncs(powerLossOne), withSlowSyncs(powerLossAll), hangAndCutPower},
	},
	{
		Name: "hung-disk", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{hangOneDisk}, faultCount: 1,
	},
	{
		Name: "hung-disk-always", Nodes: []int{3}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{hangOneDisk}, faultCount: 1,
	},
	{
		Name: "hung-disk-dense", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", placement: "dense",
		faults: []fault{hangOneDisk}, faultCount: 1,
	},
	{
		Name: "hung-disk-and-slow-syncs", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{hangBeside(func(c *cluster, m *machine) { c.slowDownSyncs(m) })}, faultCount: 1,
		refusals: []string{"NOREPLICAS"}, clients: 4,
	},
	{
		Name: "hung-disk-and-crash", Nodes: []int{5}, ReplicationFactor: 3, Sync: "everysec",
		faults: []fault{hangBeside((*cluster).crash)}, faultCount: 1, refusals: []string{"NOREPLICAS"}, clients: 4,
	},
	{
		Name: "hung-disk-and-lost-quorum", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{hangAndLoseQuorum}, faultCount: 1, clients: 4,
	},
	{
		Name: "hung-disks", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{hangAllDisks}, faultCount: 1,
	},
}

const (
	// maxSlowSync is the longest sync of a slow disk.
	maxSlowSync = 2 * time.Second
	// normalLatency is the longest that a command takes while no fault affects it. It allows for a split.
	normalLatency = 600 * time.Millisecond
	// maxHungDiskWait is how long a command may wait because one disk hangs.
	maxHungDiskWait = 4 * time.Second
	// probeInterval is the time between the commands with which expectLatency probes a shard.
	probeInterval = 250 * time.Millisecond
)

// slowDownSyncs makes each sync on the machines take between half a second and maxSlowSync.
func (c *cluster) slowDownSyncs(machines ...*machine) {
	c.setSyncTime(min(c.between(500*time.Millisecond, 3*time.Second), maxSlowSync), machines...)
}

func (c *cluster) setSyncTime(d time.Duration, machines ...*machine) {
	c.journal.event("make each sync on %v take %v", machines, d)
	for _, m := range machines {
		m.disk.SetFail(func(op, _ string) error {
			if op == "sync" || op == "syncdir" {
				time.Sleep(d)
			}
			return nil
		})
	}
}

// hangDisks makes every change to the disks wait until resume is called, as on a frozen file system.
func (c *cluster) hangDisks(machines ...*machine) (resume func()) {
	c.journal.event("hang the disks of %v", machines)
	resumed := make(chan struct{})
	for _, m := range machines {
		m.disk.SetFail(func(string, string) error {
			<-resumed
			return nil
		})
	}
	return func() {
		c.repairDisks()
		close(resumed)
	}
}

// expectLatency keeps sending a command to every shard through one node for the given time. It fails the run if a shard
// goes without a successful reply for longer than limit.
func (c *cluster) expectLatency(l layout, via *machine, command string, limit, duration time.Duration) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for _, shard := range l.status.Shards {
		probes.Go(func() {
			conn, key := c.connect(via), keyIn(shard)
			defer func() { conn.close() }()
			for end, since := time.Now().Add(duration), time.Now(); since.Before(end); time.Sleep(probeInterval) {
				_, err := conn.do(command, key)
				if waited := time.Since(since); waited > limit {
					c.journal.fail(fmt.Errorf("%s on shard %d has waited for %v at %s (error: %v)",
						command, shard.Shard, waited, via, err))
					return
				}
				if err == nil {
					since = time.Now().Add(probeInterval)
				} else {
					conn.close()
					conn = c.connect(via)
				}
			}
		})
	}
}

// expectNoFailover fails the run if a node has been failed over since l was read.
func (c *cluster) expectNoFailover(l layout) {
	if !c.settle() {
		return
	}
	if now, ok := c.currentLayout(); ok && !slices.Equal(now.status.Failovers, l.status.Failovers) {
		c.journal.fail(fmt.Errorf("nodes were failed over: %+v", now.status.Failovers))
	}
}

func slowAllSyncs(c *cluster) { c.serveWithSlowSyncs(c.machines...) }

func slowOneSync(c *cluster) { c.serveWithSlowSyncs(c.shuffled()[0]) }

// serveWithSlowSyncs checks that slow syncs delay only what has to be synced, and that the catalog keeps working.
func (c *cluster) serveWithSlowSyncs(machines ...*machine) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	c.slowDownSyncs(machines...)
	via, limit := c.shuffled()[0], normalLatency
	if c.scenario.Sync == "always" {
		limit += 4 * maxSlowSync
	}
	var operator sync.WaitGroup
	operator.Go(func() {
		time.Sleep(maxSlowSync)
		if _, err := c.command(via, "CONFIG", "SET", "slowlog-max-len", "77"); err != nil {
			c.journal.fail(fmt.Errorf("CONFIG SET: %w", err))
		}
	})
	c.expectLatency(l, via, "INCR", limit, 10*time.Second)
	operator.Wait()
	c.expectNoFailover(l)
	c.repairDisks()
}

// withSlowSyncs injects a fault while all syncs are slow.
func withSlowSyncs(inject fault) fault {
	return func(c *cluster) {
		c.slowDownSyncs(c.machines...)
		time.Sleep(c.between(0, 2*maxSlowSync))
		inject(c)
		time.Sleep(c.between(0, 10*maxSlowSync))
		c.repairDisks()
	}
}

// electWithSlowSyncs crashes the catalog's leader while all syncs are slow. Its shards must be failed over, and it must
// be able to rejoin.
func electWithSlowSyncs(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	c.slowDownSyncs(c.machines...)
	time.Sleep(c.between(0, 2*maxSlowSync))
	c.crash(l.leader())
	c.expectLatency(l, c.running()[0], "INCR", 15*maxSlowSync, time.Second)
	c.restart(l.leader())
	c.retry("the node to rejoin", func() error {
		_, err := c.command(l.leader(), "INCR", l.keyOn(l.leader()))
		return err
	})
	c.repairDisks()
}

// hangOneDisk hangs the disk of a node that has data. The node must give up its shards and its clients.
func hangOneDisk(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	shard := pick(c.random, l.status.Shards)
	m := l.machines[pick(c.random, append(shard.InSync, shard.Primary))]
	via := c.anyBut(m)
	stranded := c.connect(m)
	defer stranded.close()
	defer c.hangDisks(m)()
	c.expectLatency(l, via, "INCR", maxHungDiskWait, c.between(maxHungDiskWait, 2*maxHungDiskWait))
	began := time.Now()
	if _, err := stranded.do("INCR", keyIn(shard)); err == nil || time.Since(began) > normalLatency {
		c.journal.fail(fmt.Errorf("%s has kept a client: %v", m, err))
	}
}

// hangBeside returns a fault that hangs a disk while another node has a different problem. The node must give up its
// shards and its clients nevertheless.
func hangBeside(problem func(*cluster, *machine)) fault {
	return func(c *cluster) {
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		m := l.machines[pick(c.random, l.status.Shards).Primary]
		other := c.anyBut(m)
		c.insist(m, "CONFIG", "SET", "min-replicas-to-write", "1") // This rules out a forced quarantine.
		problem(c, other)
		time.Sleep(3 * maxSlowSync)
		resume := c.hangDisks(m)
		c.expectLatency(l, c.anyBut(m), "GET", settleTimeout, maxHungDiskWait)
		c.retry("the node to refuse clients", func() error {
			conn := c.connect(m)
			defer conn.close()
			if conn.dialErr == nil {
				return errors.New("it accepts connections")
			}
			return nil
		})
		resume()
		if other.process == nil {
			c.restart(other)
		}
		c.endQuarantine()
	}
}

// hangAndLoseQuorum crashes a second of three nodes once the first has been failed over for its disk. The third must
// notice that it has no quorum.
func hangAndLoseQuorum(c *cluster) {
	if !c.rebalance() {
		return
	}
	nodes := c.shuffled()
	defer c.hangDisks(nodes[0])()
	time.Sleep(2 * maxHungDiskWait)
	c.crash(nodes[1])
	time.Sleep(maxHungDiskWait)
	if status, err := c.status(nodes[2]); err != nil {
		c.journal.fail(fmt.Errorf("read the status of %s: %w", nodes[2], err))
	} else if status.Quorum {
		c.journal.fail(fmt.Errorf("%s reports a quorum that cannot commit", nodes[2]))
	}
	c.restart(nodes[1])
}

// hangAllDisks hangs all disks, in some runs for longer than stall-timeout.
func hangAllDisks(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	resume := c.hangDisks(c.machines...)
	time.Sleep(c.between(time.Second, 35*time.Second))
	resume()
	time.Sleep(maxHungDiskWait)
	c.expectNoFailover(l)
}

// hangAndCutPower cuts the power of all machines while one disk hangs. Its node has then applied entries of the catalog
// that its own log lacks.
func hangAndCutPower(c *cluster) {
	resume := c.hangDisks(c.shuffled()[0])
	c.outage()
	nodes := c.shuffled()
	for _, m := range nodes {
		c.cutPower(m)
	}
	resume()
	c.stopAndRestart(nodes, func(*machine) {})
}
