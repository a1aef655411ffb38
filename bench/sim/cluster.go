package sim

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/bench/sim/memnet"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// settleTimeout is how long the cluster may take to recover completely once a fault has been repaired.
	settleTimeout = time.Minute
	// statusInterval is how often the nodes' status is polled in the meantime.
	statusInterval = 250 * time.Millisecond
	// commandTimeout limits the commands that the simulation sends as an operator.
	commandTimeout = 15 * time.Second
)

// cluster is the simulated world. Only the goroutine of Run uses it, apart from the network and the journal.
type cluster struct {
	scenario    *Scenario
	runNode     RunNode
	journal     *journal
	random      *rand.Rand
	slots       *topology.Slots // the initial ranges
	shards      int             // the number of shards when the cluster last settled
	sharedLoops int             // see NodeConfig.SharedLoops
	net         *memnet.Net
	clients     *memnet.Process // the network of the clients and the operator, which no fault affects
	machines    []*machine
	rollbacks   []history.Rollback // the blackouts so far
	outages     []period           // the times during which a node or link may have been unhealthy
	clockSkew   time.Duration      // see history.CheckOptions
	wrongClocks bool               // see history.CheckOptions
	store       *store             // nil unless the scenario has backups
	isStandby   bool               // see standbyCluster
	faultsBegan time.Time
	observed    Observations
	processes   sync.WaitGroup // includes crashed processes that are still stopping
}

// unevenSlots returns n shards whose ranges differ in size and are in a random order.
func unevenSlots(seed uint64, n int) *topology.Slots {
	r, size := rand.New(rand.NewPCG(seed, 1)), topology.SlotCount/n
	firsts := make([]uint32, n)
	for shard, position := range r.Perm(n) {
		if position > 0 {
			firsts[shard] = uint32(position*size + r.IntN(size*3/4))
		}
	}
	slots, err := topology.NewSlots(firsts)
	if err != nil {
		panic(err)
	}
	return slots
}

// sharedLoopsBySeed holds the values of NodeConfig.SharedLoops that consecutive seeds use. The default seeds, 1 and 2,
// get one loop and four. The length is odd, so that each value occurs both with and without splits.
var sharedLoopsBySeed = []int{0, 1, 4, 0, 2}

// newCluster creates the machines without starting their nodes.
func newCluster(o Options, j *journal) *cluster {
	r := rand.New(rand.NewPCG(o.Seed, 0))
	s := o.Scenario
	c := &cluster{scenario: s, runNode: o.RunNode, journal: j, random: r}
	c.slots = unevenSlots(o.Seed, cmp.Or(s.shards, pick(r, []int{5, 8, 16})))
	if s.autoSplit {
		c.slots = topology.EvenSlots(1)
	}
	patterns, err := topology.NewKeyPatterns(s.keyPatterns...)
	if err != nil {
		panic(err)
	}
	c.slots = c.slots.WithKeyPatterns(patterns)
	latency := pick(r, []time.Duration{time.Millisecond, 4 * time.Millisecond, 10 * time.Millisecond})
	loops := sharedLoopsBySeed
	if s.hotKeys {
		latency, loops = hotLatency, hotLoopsBySeed
	}
	if s.contended {
		latency, loops = contendedLatency, []int{1, 1, 2}
	}
	c.createNetwork(o.Seed, latency)
	if s.backups {
		c.store = newStore(o.Seed)
	}
	nodes := pick(r, s.Nodes)
	for range nodes {
		c.addMachine()
	}
	c.machines[nodes-1].ephemeral = s.oneEphemeral
	for range s.Witnesses {
		c.addMachine().witness = true
	}
	c.sharedLoops = loops[o.Seed%uint64(len(loops))]
	j.event("scenario %s, seed %d: %d data nodes, %d shards, %d shared loops, latency %v",
		s.Name, o.Seed, nodes, c.slots.Shards(), c.sharedLoops, latency)
	return c
}

// createNetwork creates a network with the given mean one-way latency, and the host of the clients.
func (c *cluster) createNetwork(seed uint64, latency time.Duration) {
	c.net = memnet.New(seed, latency)
	// The addresses are on loopback, so that code that bypasses the simulated network cannot reach another machine.
	c.clients = c.net.AddHost(netip.AddrFrom4([4]byte{127, 77, 1, 1})).Start()
}

func (c *cluster) addMachine() *machine {
	number, prefix, subnet := len(c.machines)+1, "n", byte(0)
	if c.isStandby {
		prefix, subnet = "s", 2
	}
	m := &machine{
		cluster: c, name: fmt.Sprint(prefix, number), disk: vfs.NewMemory(),
		host: c.net.AddHost(netip.AddrFrom4([4]byte{127, 77, subnet, byte(number)})),
	}
	if number <= len(c.scenario.zones) {
		m.zone = c.scenario.zones[number-1]
	}
	if number <= len(c.scenario.maxMemory) {
		m.maxMemory = c.scenario.maxMemory[number-1]
	}
	c.machines = append(c.machines, m)
	return m
}

// restart starts a stopped node with its original flags. It also performs the first start.
func (c *cluster) restart(m *machine) {
	c.journal.event("start %s", m)
	m.start(len(c.machines))
}

// startAll starts all nodes, and reports whether they have formed a balanced cluster.
func (c *cluster) startAll() bool {
	for _, m := range c.machines {
		time.Sleep(c.between(0, 100*time.Millisecond))
		c.restart(m)
	}
	if c.scenario.spread != 0 && c.settle() {
		c.setSpread(c.scenario.spread)
	}
	return c.settle() && c.rebalance()
}

// stopAll kills all nodes and waits until their goroutines have ended.
func (c *cluster) stopAll() {
	for _, m := range c.machines {
		if m.process != nil {
			m.crash()
		}
	}
	stopped := make(chan struct{})
	go func() {
		c.processes.Wait()
		if c.store != nil {
			c.store.delayed.Wait()
		}
		close(stopped)
	}()
	c.await("the nodes to stop", stopped)
}

// await waits until done is closed. After settleTimeout it fails the run instead.
func (c *cluster) await(goal string, done <-chan struct{}) {
	select {
	case <-done:
	case <-time.After(settleTimeout):
		c.journal.fail(fmt.Errorf("waited %v for %s", settleTimeout, goal))
		c.journal.dumpGoroutines()
	}
}

// command sends one command to a node on a new connection. An error reply is returned as an error.
func (c *cluster) command(m *machine, args ...string) ([]byte, error) {
	conn := c.connect(m)
	defer conn.close()
	v, err := conn.do(args...)
	return v.Text, err
}

func (c *cluster) status(m *machine) (*control.ClusterStatus, error) {
	text, err := c.command(m, "TROUPE", "STATUS")
	if err != nil {
		return nil, err
	}
	status := &control.ClusterStatus{}
	return status, json.Unmarshal(text, status)
}

// retry calls try until it succeeds. After settleTimeout it fails the run instead, and returns false.
func (c *cluster) retry(goal string, try func() error) bool {
	for deadline := time.Now().Add(settleTimeout); ; time.Sleep(statusInterval) {
		err := try()
		if err == nil {
			return true
		}
		if time.Now().After(deadline) {
			c.journal.fail(fmt.Errorf("waited %v for %s: %w", settleTimeout, goal, err))
			c.journal.dumpGoroutines()
			return false
		}
	}
}

// settle waits until every running node reports that the cluster has recovered completely. A fault therefore never
// overlaps the previous one.
func (c *cluster) settle() bool {
	settled := c.retry("the cluster to recover", func() error {
		for _, m := range c.running() {
			status, err := c.status(m)
			if err == nil {
				c.shards, err = len(status.Shards), c.checkSettled(status)
			}
			if err != nil {
				return fmt.Errorf("%s reports: %w", m, err)
			}
		}
		return nil
	})
	if settled {
		c.journal.event("settled")
	}
	return settled
}

// checkSettled returns an error that describes the first thing in status that has not recovered.
func (c *cluster) checkSettled(status *control.ClusterStatus) error {
	running := c.running()
	switch {
	case !status.Quorum:
		return errors.New("no quorum")
	case status.Leader == 0: // The status then lacks the changes that wait for a leader, such as a replica's removal.
		return errors.New("no catalog leader")
	case len(status.Nodes) != len(running):
		return fmt.Errorf("%d members instead of %d", len(status.Nodes), len(running))
	case len(status.Moves) > 0:
		return fmt.Errorf("shard %d is moving", status.Moves[0].Shard)
	}
	if err := checkVoters(status); err != nil {
		return err
	}
	replicas := min(c.scenario.ReplicationFactor, len(c.dataNodes())) - 1
	for _, n := range status.Nodes {
		if n.State != "up" || n.Restarting {
			return fmt.Errorf("%s is %s (restarting: %t)", n.Name, n.State, n.Restarting)
		}
	}
	for _, s := range status.Shards {
		if !s.Up || s.UnderReplicated && replicas > 0 {
			return fmt.Errorf("shard %d is down or under-replicated", s.Shard)
		}
		if len(s.InSync) < replicas || len(s.Syncing) > 0 {
			return fmt.Errorf("shard %d has %d replicas in sync and %d syncing", s.Shard, len(s.InSync), len(s.Syncing))
		}
	}
	if i := slices.IndexFunc(status.Links, func(l control.PeerLink) bool { return !l.Up }); i >= 0 {
		return fmt.Errorf("no connection to member %d", status.Links[i].Peer)
	}
	return nil
}

// maxVoters is the largest number of catalog voters. A settled cluster has an odd number of them.
const maxVoters = 5

// checkVoters returns an error if there could be more voters, or if one of three or more zones is vital to the quorum.
func checkVoters(status *control.ClusterStatus) error {
	nodes, voters := map[string]int{}, map[string]int{}
	for _, n := range status.Nodes {
		nodes[n.Zone]++
		if slices.Contains(status.Voters, n.Number) {
			voters[n.Zone]++
		}
	}
	eligible := len(status.Nodes)
	if len(nodes) >= 3 {
		for zone, count := range nodes {
			if 2*voters[zone] >= len(status.Voters) {
				return fmt.Errorf("zone %q has %d of %d voters", zone, voters[zone], len(status.Voters))
			}
			eligible -= max(count-maxVoters/2, 0)
		}
	}
	if len(status.Voters) < min((eligible-1)|1, maxVoters) {
		return fmt.Errorf("only %d voters", len(status.Voters))
	}
	return nil
}

func (c *cluster) running() []*machine {
	return slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return m.process == nil })
}

// dataNodes returns the running nodes other than the witness.
func (c *cluster) dataNodes() []*machine {
	return slices.DeleteFunc(c.running(), func(m *machine) bool { return m.witness })
}

// shuffled returns the running nodes in random order.
func (c *cluster) shuffled() []*machine {
	nodes := c.running()
	c.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// between returns a random duration that is at least low and less than high.
func (c *cluster) between(low, high time.Duration) time.Duration {
	return low + time.Duration(c.random.Int64N(int64(high-low)))
}

func pick[T any](r *rand.Rand, choices []T) T { return choices[r.IntN(len(choices))] }
