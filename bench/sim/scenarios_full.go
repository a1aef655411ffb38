package sim

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// The nodes of these scenarios are filled with ballast: keys that expire in a day, so that a cache evicts no others.
const (
	fullNodeBytes     = 4 << 20
	ballastValueBytes = 8 << 10
	// cacheSlack is the memory that a full cache has left for the clients, so that their writes evict nothing.
	cacheSlack = fullNodeBytes / 50
)

var fullScenarios = slices.Concat(
	whenFull("restarts", "always", anyOf(gracefulRestart, restartCluster, crashAll)),
	whenFull("crashes", "always", anyOf(crashOne, crashUntilRepair)),
	whenFull("diskless", "", anyOf(crashOne, crashUntilRepair, gracefulRestart)),
	whenFull("join", "", addNode),
	whenFull("drain", "", drainFullNode),
	[]*Scenario{
		filled("full-partial-repair", "", "noeviction", 78, expectRoomAfterCrash),
		filled("full-writes-during-drain", "", "noeviction", 50, fillDuringDrain),
	},
	withDense([]*Scenario{unequalCache()}, "full-cache-unequal"),
)

// whenFull returns a scenario for each placement, with and without an eviction policy.
func whenFull(name, sync string, f fault) []*Scenario {
	store := filled("full-"+name, sync, "noeviction", 100, f)
	cache := filled("full-cache-"+name, sync, "volatile-lru", 100, f)
	return withDense([]*Scenario{store, cache}, store.Name, cache.Name)
}

// filled returns a scenario that fills three nodes and then injects f. The cluster must get all of its replicas back,
// and keep all of the ballast.
func filled(name, sync, policy string, percent int, f fault) *Scenario {
	inject := func(c *cluster) {
		c.insist(c.machines[0], "CONFIG", "SET", "maxmemory-policy", policy)
		if !c.rebalance() {
			return
		}
		b := ballast{cluster: c, prefix: "ballast"}
		if percent == 100 && policy == "noeviction" {
			b.addUntilRefused(c.machines[0])
		} else {
			b.addUpTo(fullNodeBytes*percent/100 - cacheSlack)
		}
		time.Sleep(c.between(0, 2*time.Second))
		f(c)
		if c.settle() && c.rebalance() {
			b.checkAndDelete()
		}
	}
	return &Scenario{
		Name: name, Nodes: []int{3}, ReplicationFactor: 2, Sync: sync, faults: []fault{inject}, faultCount: 1,
		maxMemory: slices.Repeat([]string{strconv.Itoa(fullNodeBytes)}, 4), shards: 12, clients: 2,
		workloads: []history.Workload{history.Registers}, refusals: []string{"OOM"},
	}
}

// ballast is a set of keys that take up memory.
type ballast struct {
	*cluster
	prefix string
	tried  int
	keys   []string // those that the cluster has accepted
}

// add writes count more keys, and returns how many of them were refused for lack of memory.
func (b *ballast) add(via *machine, count int) (refused int) {
	var commands [][]string
	for range count {
		b.tried++
		key := fmt.Sprint(b.prefix, b.tried, ":", b.random.Uint32())
		commands = append(commands, []string{"SETEX", key, "86400", strings.Repeat("x", ballastValueBytes)})
	}
	conn := b.connect(via)
	defer conn.close()
	replies, err := conn.pipeline(commands...)
	for i, v := range replies {
		switch {
		case err == nil && v.Kind != client.Error:
			b.keys = append(b.keys, commands[i][1])
		case strings.HasPrefix(string(v.Text), "OOM"):
			refused++
		default:
			b.journal.fail(errors.Join(fmt.Errorf("a write of ballast failed: %q", v.Text), err))
			return count
		}
	}
	return refused
}

// addUntilRefused writes until most writes are refused. The replicas on a node that is full early take it well over its
// limit.
func (b *ballast) addUntilRefused(via *machine) {
	const batch = 16
	for refused := 0; refused <= batch*3/4; {
		refused = b.add(via, batch)
	}
	b.journal.event("the fullest node has %d bytes", b.mostData())
}

// addUpTo writes until some node has nearly the given amount of data.
func (b *ballast) addUpTo(bytes int) {
	for b.journal.err() == nil {
		count := (bytes - b.mostData()) / (ballastValueBytes * 5 / 4)
		if count <= 0 || b.add(b.machines[0], count) > 0 {
			return
		}
		time.Sleep(200 * time.Millisecond) // Replicas report small changes on their next tick.
	}
}

var dataFields = regexp.MustCompile(`(?:troupe_arena_used|troupe_replica_memory):(\d+)`)

// mostData returns the size of the shards and replicas on the fullest node.
func (c *cluster) mostData() (most int) {
	for _, m := range c.dataNodes() {
		most = max(most, c.dataOn(m))
	}
	return most
}

// dataOn returns the size of the shards and replicas on a node.
func (c *cluster) dataOn(m *machine) (sum int) {
	c.retry("INFO", func() error {
		info, err := c.command(m, "INFO", "memory")
		for _, field := range dataFields.FindAllSubmatch(info, -1) {
			n, _ := strconv.Atoi(string(field[1]))
			sum += n
		}
		return err
	})
	return sum
}

// checkAndDelete fails the run if any of the keys is missing. It then deletes them, so that the clients can finish.
func (b *ballast) checkAndDelete() {
	if found := b.readInt(append([]string{"EXISTS"}, b.keys...)...); found != len(b.keys) {
		b.journal.fail(fmt.Errorf("only %d of %d keys of ballast remain", found, len(b.keys)))
	}
	b.readInt(append([]string{"DEL"}, b.keys...)...)
}

func restartCluster(c *cluster) {
	for _, m := range c.stopCluster() {
		time.Sleep(c.between(0, 3*time.Second))
		c.restart(m)
	}
}

// repairTime is long enough for a failover, and for all of the repair that fits.
const repairTime = 12 * time.Second

func crashUntilRepair(c *cluster) {
	c.crash(c.shuffled()[0])
	time.Sleep(repairTime)
	c.restartStopped()
}

// expectRoomAfterCrash crashes a node whose data does not fit on the others, which must still accept writes.
func expectRoomAfterCrash(c *cluster) {
	c.crash(c.shuffled()[0])
	time.Sleep(repairTime)
	b := ballast{cluster: c, prefix: "later"}
	if refused := b.add(c.running()[0], fullNodeBytes/8/ballastValueBytes); refused > 0 {
		c.journal.fail(fmt.Errorf("%d of %d writes were refused after the repair", refused, b.tried))
	}
	c.restartStopped()
}

// drainFullNode drains the node with the most shards, which must be refused with the numbers.
func drainFullNode(c *cluster) {
	time.Sleep(time.Second) // The leader must have the sizes of all shards.
	l, ok := c.currentLayout()
	if !ok {
		return
	}
	_, err := c.command(l.leader(), "TROUPE", "DRAIN", l.fullest().name)
	if !strings.Contains(fmt.Sprint(err), "would need") {
		c.journal.fail(fmt.Errorf("a drain that cannot fit returned %v", err))
	}
}

// fillDuringDrain writes to a remaining node's shard until that is refused, while a slow drain is running. The writes
// must leave the room that the drain needs.
func fillDuringDrain(c *cluster) {
	l, ok := c.currentLayout()
	if !ok {
		return
	}
	// The leader remains, because the reservations lapse until its successor has a plan.
	written := pick(c.random, slices.DeleteFunc(slices.Clone(l.status.Shards), func(s control.ShardStatus) bool {
		return s.Primary != l.status.Leader
	}))
	via := l.machines[written.Primary]
	// The written shard is on the two remaining nodes, so it does not move.
	drained := c.machines[slices.IndexFunc(c.machines, func(m *machine) bool {
		return m != via && m != l.machines[written.InSync[0]]
	})]
	for _, m := range c.machines {
		c.net.SetDelay(drained.host, m.host, 250*time.Millisecond)
	}
	c.insist(via, "TROUPE", "DRAIN", drained.name)
	time.Sleep(time.Second) // The reservations arrive with the responses to heartbeats.
	b := ballast{cluster: c, prefix: "{" + keyIn(written) + "}"}
	b.add(via, fullNodeBytes/2/ballastValueBytes)
	c.repairLinks()
	number := l.node(drained).Number
	c.pollStatus("the drain", drained, func(st *control.ClusterStatus) bool {
		return !slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool {
			return s.UnderReplicated || s.Primary == number || slices.Contains(s.InSync, number)
		})
	})
	b.checkAndDelete()
	c.stopAndRestart([]*machine{drained}, c.terminate)
}

// unequalCache returns a scenario in which one node of a cache gets far more memory than its replicas have. No write
// may be refused, and no replica may take its node far beyond maxmemory.
func unequalCache() *Scenario {
	s := filled("full-cache-unequal", "", "", 0, nil)
	s.workloads = []history.Workload{history.ListAppend} // Some registers expire, and would be evicted.
	s.refusals, s.faults = nil, []fault{func(c *cluster) {
		c.insist(c.machines[0], "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		b, large := ballast{cluster: c, prefix: "ballast"}, l.fullest()
		b.addUpTo(fullNodeBytes - cacheSlack)
		c.insist(large, "CONFIG", "SET", "node-maxmemory", strconv.Itoa(4*fullNodeBytes))
		refused := 0
		for range 100 {
			refused += b.add(large, 20)
			time.Sleep(300 * time.Millisecond)
		}
		if data := c.dataOn(l.replicaOf(large)); refused > 0 || data > fullNodeBytes*5/4 {
			c.journal.fail(fmt.Errorf("%d writes were refused, and the replica's node has %d bytes", refused, data))
		}
	}}
	return s
}
