package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

// The scenarios in this file check that a restart costs only what the node has missed.

var restartScenarios = []*Scenario{
	{
		Name: "restart-misses-writes", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults: []fault{withoutFullSyncs(missWrites)}, clients: 3, faultCount: 1,
	},
	{
		Name: "restart-loads-slowly", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", clients: 2,
		faults: []fault{withoutFullSyncs(loadSlowly), voteWhileLoading, replaceStuckLoad}, faultCount: 1,
	},
	{
		Name: "restart-loads-slowly-after-faults", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec",
		faults:  []fault{withSlowLoads(anyOf(crashOne, crashAll, crashWhileStarting, blackout, gracefulRestart))},
		clients: 4, faultCount: 1,
	},
	{
		Name: "restart-loads-slowly-after-power-loss", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{withSlowLoads(anyOf(powerLossOne, powerLossTwo, powerLossAll))}, clients: 4, faultCount: 1,
	},
	{
		Name: "restart-all", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec", faults: restartsOfAll,
		clients: 6, faultCount: 1,
	},
	{
		Name: "restart-all-factor-3", Nodes: []int{3, 5}, ReplicationFactor: 3, Sync: "always", faults: restartsOfAll,
		clients: 4, faultCount: 1,
	},
	{
		Name: "restart-all-dense", Nodes: []int{3}, ReplicationFactor: 2, Sync: "everysec", faults: restartsOfAll,
		placement: "dense", clients: 4, faultCount: 1,
	},
	{
		Name: "restart-all-repeatedly", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "always",
		faults: []fault{inTurn(withCheckpoints(interruptCatchUp), crashOne)}, clients: 6, faultCount: 1,
	},
	{
		Name: "restart-all-among-faults", Nodes: []int{3, 4}, ReplicationFactor: 2, Sync: "everysec", clients: 4,
		faults: []fault{inTurn(withCheckpoints(restartAmongFaults), crashOne)}, faultCount: 1,
	},
}

// restartsOfAll end with a failover, which shows the clients what the replicas have made of their copies.
var restartsOfAll = []fault{
	inTurn(withoutFullSyncs(stopAndStartAll), crashOne),
	inTurn(withoutFullSyncs(withSlowLoads(stopAndStartAll)), crashOne),
	inTurn(withoutFullSyncs(startLastAfterWrites), crashOne),
	inTurn(withoutFullSyncs(func(c *cluster) { c.stopAndRestart(c.shuffled(), c.crash) }), crashOne),
}

// withoutFullSyncs returns a fault that fails the run if the cluster copies a shard, or loses a probe, because of f.
func withoutFullSyncs(f fault) fault {
	return func(c *cluster) {
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		c.writeProbes(l)
		before := map[*process]int{}
		for _, m := range c.dataNodes() {
			before[m.process] = c.countFullSyncs([]*machine{m})
		}
		f(c)
		if !c.settle() || !c.expectProbes(l) {
			return
		}
		for _, m := range c.dataNodes() {
			if count := c.countFullSyncs([]*machine{m}) - before[m.process]; count > 0 {
				c.journal.fail(fmt.Errorf("%s has sent %d full syncs", m, count))
			}
		}
	}
}

// missWrites stops a node while one of its shards receives more writes than a primary keeps in memory, and while the
// other nodes take checkpoints.
func missWrites(c *cluster) {
	l, ok := c.currentLayout()
	if !ok {
		return
	}
	stopped := l.machines[pick(c.random, l.status.Shards).Primary]
	c.terminate(stopped)
	c.overflowBacklog(l.keyOn(stopped))
	c.restart(stopped)
}

// overflowBacklog logs 6 MB for the shard of a key, and then has all running nodes take checkpoints.
func (c *cluster) overflowBacklog(key string) {
	key = "{" + key + "}large"
	for range 12 {
		c.insist(c.running()[0], "EVAL", "return redis.call('SET', KEYS[1], ('x'):rep(500000))", "1", key)
	}
	c.insist(c.running()[0], "DEL", key)
	for _, m := range c.dataNodes() {
		c.request(m, "BGREWRITEAOF")
	}
	time.Sleep(c.between(0, 4*time.Second))
}

// delayReads makes each read of a machine's journal take d for each MiB of its buffer. A load asks for a MiB at least
// twice in each segment.
func (c *cluster) delayReads(m *machine, d time.Duration) {
	c.journal.event("make each read of the journal of %s take %v", m, d)
	m.disk.SetBeforeRead(func(path string, size int) {
		if strings.Contains(path, "data/data/") && strings.HasSuffix(path, ".log") {
			time.Sleep(d / (1 << 20) * time.Duration(size))
		}
	})
}

// withSlowLoads returns a fault that injects f while each node takes a different time to load.
func withSlowLoads(f fault) fault {
	return func(c *cluster) {
		c.insist(c.running()[0], "CONFIG", "SET", "replace-after", "3")
		for _, m := range c.machines {
			c.delayReads(m, c.between(0, 4*time.Second))
		}
		f(c)
	}
}

// beginSlowLoad restarts a node gracefully, and returns it once the status shows that it is loading. Each of its reads
// takes d, and replace-after is shorter than that.
func (c *cluster) beginSlowLoad(d time.Duration) (loading *machine, others []*machine) {
	nodes := c.shuffled()
	loading, others = nodes[0], nodes[1:]
	c.insist(loading, "CONFIG", "SET", "replace-after", "3")
	c.terminate(loading)
	c.delayReads(loading, d)
	c.restart(loading)
	c.expectWait(others[0], loading, "loading")
	c.expectWait(loading, loading, "loading")
	return loading, others
}

func loadSlowly(c *cluster) { c.beginSlowLoad(6 * time.Second) }

// voteWhileLoading crashes one of three nodes while another is loading. The third must keep its quorum.
func voteWhileLoading(c *cluster) {
	loading, others := c.beginSlowLoad(8 * time.Second)
	c.crash(others[0])
	time.Sleep(6 * time.Second)
	if status, err := c.status(others[1]); err != nil || !status.Quorum || !status.WaitOf(loading.name).Loading() {
		c.journal.fail(fmt.Errorf("while %s loads, %s reports %+v and the error %v", loading, others[1], status, err))
	}
	c.restart(others[0])
}

// replaceStuckLoad expects the cluster to stop waiting for a node whose load does not advance.
func replaceStuckLoad(c *cluster) {
	loading, others := c.beginSlowLoad(45 * time.Second)
	time.Sleep(40 * time.Second)
	status, err := c.status(others[0])
	if err != nil || slices.ContainsFunc(status.Shards, func(s control.ShardStatus) bool { return s.UnderReplicated }) {
		c.journal.fail(fmt.Errorf("%s has not been replaced: got %+v and the error %v", loading, status, err))
	}
	c.delayReads(loading, 0)
}

func stopAndStartAll(c *cluster) {
	for _, m := range c.stopCluster() {
		time.Sleep(c.between(0, 500*time.Millisecond))
		c.restart(m)
	}
}

// startLastAfterWrites stops the cluster, and starts one replica only after its primary has served many writes.
func startLastAfterWrites(c *cluster) {
	l, ok := c.currentLayout()
	if !ok {
		return
	}
	shard := pick(c.random, l.status.Shards)
	late := l.machines[shard.InSync[0]]
	for _, m := range c.stopCluster() {
		if m != late {
			c.restart(m)
		}
	}
	c.overflowBacklog(keyIn(shard))
	time.Sleep(4 * time.Second)
	c.restart(late)
}

// interruptCatchUp stops all nodes three times, at about the moment when the replicas reopen their copies.
func interruptCatchUp(c *cluster) {
	for range 3 {
		crashAll(c)
		c.insist(c.shuffled()[0], "SET", "restarted", "yes")
		time.Sleep(c.between(0, 300*time.Millisecond))
	}
}

// restartAmongFaults repeatedly crashes all nodes during the shutdown of one, and disturbs them while they recover.
func restartAmongFaults(c *cluster) {
	for range 2 {
		c.beginShutdown(c.shuffled()[0])
		for _, m := range c.shuffled() {
			time.Sleep(c.between(0, 400*time.Millisecond))
			c.kill(m)
		}
		c.restartStopped()
		time.Sleep(c.between(time.Second, 4*time.Second))
		anyOf(crashOne, isolateOneWay, resetConnections, pause)(c)
	}
}
