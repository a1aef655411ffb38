package sim

import (
	"errors"
	"time"

	"github.com/troupedb/troupe/bench/history"
)

// With hot keys, the links are fast so that a contended key serves many calls, and the clients think only briefly so
// that a fault finds calls in flight.
const (
	hotLatency   = time.Millisecond
	hotThinkTime = 25 * time.Millisecond
)

// contendedLatency makes calls that span nodes last long enough to overlap.
const contendedLatency = 2 * time.Millisecond

// hotLoopsBySeed replaces sharedLoopsBySeed with hot keys, where it matters more that clients share a peer connection.
var hotLoopsBySeed = []int{0, 4, 1, 1, 4}

var (
	hotCalls = []history.Workload{
		history.ListAppend, history.Pipelines, history.Transfers, history.WriteSkew, history.Counters,
		history.FailingScripts, history.PubSub,
	}
	hotQueues = []history.Workload{
		history.Queues, history.Pops, history.Ring, history.ConsumerGroups, history.ListAppend,
	}
)

// hotScenarios have keys that share a hash tag, so that most calls are delegated to one node, their owner.
var hotScenarios = []*Scenario{
	hot("calls-crashes", hotCalls, crashOwner, crashOne, pause, stallOne),
	hot("calls-partitions", hotCalls, isolate, isolateOneWay, cutOneLink),
	hot("calls-resets", hotCalls, resetOwner),
	hot("calls-moves", hotCalls, relocateHotKeys, restartOwner, crashDuringHotMove),
	hot("queues-crashes", hotQueues, crashOwner, crashOne, pause, stallOne),
	hot("queues-partitions", hotQueues, isolate, isolateOneWay, cutOneLink),
	hot("queues-resets", hotQueues, resetOwner),
	hot("queues-moves", hotQueues, relocateHotKeys, restartOwner, crashDuringHotMove),

	grouped("crashes", crashOne, pause, stallOne),
	grouped("partitions", isolate, isolateOneWay, cutOneLink),
	grouped("resets", resetOwner),
	grouped("moves", relocateHotKeys, restartOwner, crashDuringHotMove),

	directed("late-calls", resetBehindLock),
	directed("late-pops", resetBehindPop),
	directed("waits-of-departed-clients", disconnectBehindCommit),
	directed("waits-in-failover", failOwnerOfWaits),
	directed("waits-on-hung-node", hangNodeOfWaits),
	directed("waits-in-moves", amongWaits(relocateHotKeys)),
	directed("waits-in-restart", amongWaits(restartOwner)),
}

// hot returns a scenario that injects one of the faults, half of the time on slow links. Its nodes have disks, so that
// a graceful restart is a switchover.
func hot(name string, workloads []history.Workload, faults ...fault) *Scenario {
	f := anyOf(faults...)
	return &Scenario{
		Name: "hot-" + name, Nodes: []int{3}, ReplicationFactor: 2, Sync: "always", hotKeys: true, shards: 5,
		workloads: workloads, clients: 12, faults: []fault{f, onSlowLinks(f)}, faultCount: 1,
	}
}

// grouped returns a scenario whose hot keys have no hash tag. It injects one of the faults while their calls are being
// delegated to one coordinator, and share its batches.
func grouped(name string, faults ...fault) *Scenario {
	inject := func(c *cluster) {
		const warmUpCalls = 100
		goal, deadline := c.observed.GroupedCalls.Load()+warmUpCalls, time.Now().Add(settleTimeout)
		for c.observed.GroupedCalls.Load() < goal {
			time.Sleep(hotThinkTime)
			if time.Now().After(deadline) {
				c.journal.fail(errors.New("the calls on the hot key do not share batches"))
				return
			}
		}
		anyOf(faults...)(c)
	}
	return &Scenario{
		Name: "grouped-" + name, Nodes: []int{3}, ReplicationFactor: 2, Sync: "always", contended: true, shards: 5,
		workloads: []history.Workload{history.HotList, history.PubSub}, clients: 24,
		faults: []fault{inject}, faultCount: 1,
	}
}

// directed returns a scenario for a fault that has its own clients. Two of its nodes have no copy of the hot keys.
func directed(name string, f fault) *Scenario {
	inject := func(c *cluster) {
		if c.rebalance() { // A split or a planned move would otherwise change the nodes' roles.
			f(c)
		}
	}
	return &Scenario{
		Name: name, Nodes: []int{4}, ReplicationFactor: 2, Sync: "always", hotKeys: true, shards: 8,
		workloads: []history.Workload{history.Counters}, clients: 1, faults: []fault{inject}, faultCount: 1,
	}
}
