package sim

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// In gatherScenarios, one fault strikes while the shards gather, and another while they spread again.
var gatherScenarios = []*Scenario{
	gathering("crashes", Scenario{}, bySetting(crashes...)),
	gathering("partitions", Scenario{}, bySetting(partitions...)),
	gathering("changes", Scenario{}, bySetting(changes...)),
	gathering("disks", Scenario{Sync: "always"}, bySetting(crashOne, crashAll, gracefulRestart, stallOne)),
	gathering("factor-3", Scenario{ReplicationFactor: 3, Sync: "always"}, bySetting(oneAtOnce...)),
	gathering("backups", Scenario{backups: true}, bySetting(oneAtOnce...)),
	gathering("backups-on-disk", Scenario{backups: true, Sync: "always"}, bySetting(crashOne, gracefulRestart)),
	gathering("by-policy", Scenario{Nodes: []int{3}, maxMemory: []string{"16mb", "16mb", "16mb"}},
		byPolicy(crashOne, pause, isolate, resetConnections)),
	{
		Name: "blackout-while-gathering", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", placement: "auto",
		shards: 128, faults: []fault{blackoutWhileGathering}, clients: 2, faultCount: 1,
	},
}

// blackoutWhileGathering cuts all power after shards have been moving for longer than a recovery point stays valid. The
// syncs are slow enough that a move is likely to finish while a point is being taken.
func blackoutWhileGathering(c *cluster) {
	const maxRollbackDuringMoves = 5 * time.Second // according to docs/guarantees.md
	if _, ok := c.layoutAtRecoveryPoint(); !ok {
		return
	}
	c.setSyncTime(c.between(20*time.Millisecond, 100*time.Millisecond), c.machines...)
	c.insist(c.shuffled()[0], "CONFIG", "SET", "placement", "dense")
	time.Sleep(c.between(7*time.Second, 10*time.Second))
	c.repairDisks()
	c.cutRemainingPower(time.Now().Add(maxRollback - maxRollbackDuringMoves))
	c.restartStopped()
	c.expectRollback()
}

// gathering completes a scenario. It has few clients, so that many seeds can run.
func gathering(name string, s Scenario, f fault) *Scenario {
	s.Name, s.placement, s.faults, s.faultCount = "gather-"+name, "auto", []fault{f}, 1
	s.ReplicationFactor, s.clients, s.shards = max(s.ReplicationFactor, 2), 4, 8
	if s.Nodes == nil {
		s.Nodes = []int{3, 4}
	}
	return &s
}

// bySetting returns a fault in which an operator changes the placement.
func bySetting(faults ...fault) fault {
	set := func(placement string) fault {
		return func(c *cluster) { c.insist(c.shuffled()[0], "CONFIG", "SET", "placement", placement) }
	}
	return gatherAndSpread(set("dense"), set("sparse"), anyOf(faults...))
}

// byPolicy returns a fault in which the cluster gathers for contention, and spreads for memory.
func byPolicy(faults ...fault) fault { return gatherAndSpread(contend, fillHub, anyOf(faults...)) }

// gatherAndSpread returns a fault that injects f just after gather, and again just after spread.
func gatherAndSpread(gather, spread, f fault) fault {
	return func(c *cluster) {
		for i, change := range []fault{gather, spread} {
			change(c)
			c.request(c.shuffled()[0], "TROUPE", "REBALANCE") // This skips the delay after the last fault.
			time.Sleep(c.between(50*time.Millisecond, 400*time.Millisecond))
			f(c)
			if !c.settle() {
				return
			}
			if l, ok := c.balancedLayout(); ok && (l.hub() != nil) != (i == 0) {
				c.journal.fail(fmt.Errorf("after change %d of the placement, the hub is %v", i+1, l.hub()))
			}
		}
	}
}

// contend runs a script on the same keys through all nodes, until the cluster decides to gather.
func contend(c *cluster) {
	if !c.settle() { // A shard may be splitting.
		return
	}
	r := c.newLoadRun("", c.machines)
	r.repeat(8, func(client *loadClient) {
		client.do("EVAL", "for i = 1, #KEYS do redis.call('INCR', KEYS[i]) end", "6", "a", "b", "c", "d", "e", "f")
		time.Sleep(10 * time.Millisecond)
	})
	c.retry("the cluster to become dense", func() error {
		if !c.observed.HasBeenDense.Load() {
			return errors.New("it is sparse")
		}
		return nil
	})
	r.finish(func() {})
}

// fillHub stores data until the cluster decides to spread. No write may fail.
func fillHub(c *cluster) {
	const size, atOnce = 64 << 10, 150
	r := c.newLoadRun("", c.machines)
	for i := 0; !r.failed() && !c.observed.HasSpreadForMemory.Load(); i++ {
		r.admin.do("SETRANGE", fmt.Sprint("large", i), strconv.Itoa(size), "x")
		if i >= atOnce {
			time.Sleep(50 * time.Millisecond)
		}
	}
	r.finish(func() {})
}
