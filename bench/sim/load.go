package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	loadShards = 16
	// loadRoundTrip is the mean round-trip time of every link, including those of the clients.
	loadRoundTrip = 500 * time.Microsecond
	// loadIterationTime is small compared with loadRoundTrip, so that a rate depends only on the round trips.
	loadIterationTime = 20 * time.Microsecond

	// The warm-up and the measurement each end after a number of operations, which bounds the CPU time of a fast load,
	// or after a virtual time, which bounds that of a slow one.
	warmUpOps, warmUpTime     = 300, 500 * time.Millisecond
	measuredOps, measuredTime = 1500, 1500 * time.Millisecond
)

// A Load is an application with hot keys that runs on a healthy cluster, with its clients spread over all nodes.
// Computation takes no virtual time, so its rate shows for how many round trips a call occupies a key or a client.
type Load struct {
	Name string
	// RealTime is set if the load looks for a race between loops, which never run at once in virtual time. It must
	// run on several threads and outside a bubble, and has no limits.
	RealTime bool

	app     application
	tag     string        // the prefix of all keys
	nodes   int           // 3 by default
	loops   int           // of each node; 1 by default
	minRate float64       // in operations per virtual second
	maxP99  time.Duration // 0 if there is no limit

	placement   string // sparse by default
	staysSparse bool   // the shards must not gather although placement is auto
	factor      int    // the replication factor; 2 by default
	after       fault  // precedes the clients, and gives the nodes disks; may be nil
}

// An application starts the clients of a load. It returns a function that checks the state once they have stopped.
type application func(*loadRun) (check func())

// LoadResult is a measurement in virtual time.
type LoadResult struct {
	Rate     float64 // operations per second
	P50, P99 time.Duration
}

func (r LoadResult) String() string {
	return fmt.Sprintf("%.0f/s, p50 %.1f ms, p99 %.1f ms", r.Rate, r.P50.Seconds()*1000, r.P99.Seconds()*1000)
}

// Run starts a cluster and measures the load. It returns an error if a command fails, the final state is wrong, or the
// result is outside the load's limits. It writes FaultsFile and LogFile to dir. Unless RealTime is set, it must be
// called in a testing/synctest bubble. All nodes have stopped when it returns.
func (l *Load) Run(seed uint64, runNode RunNode, dir string) (result LoadResult, err error) {
	err = simulate(dir, func(j *journal) {
		nodes := cmp.Or(l.nodes, 3)
		c := &cluster{
			scenario: &Scenario{
				ReplicationFactor: cmp.Or(l.factor, min(nodes, 2)), placement: l.placement,
				iterationTime: loadIterationTime,
			},
			random: rand.New(rand.NewPCG(seed, 0)), slots: topology.EvenSlots(loadShards),
			runNode: runNode, journal: j, sharedLoops: cmp.Or(l.loops, 1),
		}
		if l.after != nil {
			c.scenario.Sync = "everysec"
		}
		c.createNetwork(seed, loadRoundTrip/2)
		for range nodes {
			c.addMachine()
		}
		if c.startAll() && l.after != nil {
			l.after(c)
			time.Sleep(redialTime)
		}
		if j.err() == nil {
			r := c.newLoadRun(l.tag, c.machines)
			check := l.app(r)
			if l.placement == "auto" {
				deadline := time.Now().Add(gatherTime)
				c.expectPlacement(!l.staysSparse)
				r.awaitOps(warmUpOps, time.Until(deadline)) // The rate can take longer than warmUpTime to rise.
			}
			result = r.measure(check)
		}
		c.stopAll()
		if result.Rate < l.minRate {
			j.fail(fmt.Errorf("the rate is below %.0f/s", l.minRate))
		}
		if l.maxP99 > 0 && result.P99 > l.maxP99 {
			j.fail(fmt.Errorf("p99 is above %v", l.maxP99))
		}
	})
	return result, err
}

// loadRun is the state that the clients of a load share.
type loadRun struct {
	cluster *cluster
	tag     string
	via     []*machine  // the nodes to which the clients connect
	admin   *loadClient // creates the initial state and reads the final one
	clients sync.WaitGroup
	running context.Context // ends when the clients must stop
	stop    context.CancelFunc

	mu        sync.Mutex
	latencies []time.Duration // of all operations, in the order of their completion
}

// newLoadRun returns a run without clients, which must end with a call to finish.
func (c *cluster) newLoadRun(tag string, via []*machine) *loadRun {
	r := &loadRun{cluster: c, tag: tag, via: via}
	r.running, r.stop = context.WithCancel(context.Background())
	r.admin = r.connect(0)
	return r
}

// finish stops the clients and waits for their current commands. It then calls check, unless the run has failed.
func (r *loadRun) finish(check func()) {
	defer r.admin.conn.close()
	r.stop()
	r.clients.Wait()
	if !r.failed() {
		check()
	}
}

func (r *loadRun) measure(check func()) LoadResult {
	first := r.awaitOps(warmUpOps, warmUpTime)
	began := time.Now()
	result := LoadResult{Rate: float64(r.awaitOps(measuredOps, measuredTime)-first) / time.Since(began).Seconds()}
	r.finish(check)
	// The operations that ended after the measurement count too, because a starved client completes no other.
	if sorted := slices.Sorted(slices.Values(r.latencies[first:])); len(sorted) > 0 {
		result.P50, result.P99 = sorted[len(sorted)/2], sorted[len(sorted)*99/100]
	}
	return result
}

// awaitOps waits for n more operations, but no longer than limit. It returns the total number of operations.
func (r *loadRun) awaitOps(n int, limit time.Duration) int {
	goal, deadline := r.completed()+n, time.Now().Add(limit)
	for r.completed() < goal && time.Now().Before(deadline) {
		time.Sleep(time.Millisecond)
	}
	return r.completed()
}

// complete records an operation that ends now.
func (r *loadRun) complete(began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies = append(r.latencies, time.Since(began))
}

func (r *loadRun) completed() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.latencies)
}

func (r *loadRun) fail(format string, args ...any) {
	r.cluster.journal.fail(fmt.Errorf(format, args...))
}

func (r *loadRun) failed() bool { return r.cluster.journal.err() != nil }

// expect fails the run unless got equals want.
func (r *loadRun) expect(what string, got, want int) {
	if got != want {
		r.fail("%s is %d instead of %d", what, got, want)
	}
}

// spawn starts n clients, spread over the nodes, each of which calls f once.
func (r *loadRun) spawn(n int, f func(*loadClient)) {
	for i := range n {
		c := r.connect(i)
		r.clients.Go(func() {
			defer c.conn.close()
			f(c)
		})
	}
}

// repeat is like spawn, but the clients call f until the load stops.
func (r *loadRun) repeat(n int, f func(*loadClient)) {
	r.spawn(n, func(c *loadClient) {
		for r.running.Err() == nil && !r.failed() {
			f(c)
		}
	})
}

// repeatTimed is like repeat, and records each call of f as one operation.
func (r *loadRun) repeatTimed(n int, f func(*loadClient)) {
	r.repeat(n, func(c *loadClient) {
		defer r.complete(time.Now())
		f(c)
	})
}

// loadScript loads a script and returns its SHA-1.
func (r *loadRun) loadScript(source string) string {
	return string(r.admin.do("SCRIPT", "LOAD", source).Text)
}

// loadClient is a connection on which any error fails the run.
type loadClient struct {
	run    *loadRun
	conn   conn
	random *rand.Rand
}

// connect connects to the node with index i, modulo the number of nodes.
func (r *loadRun) connect(i int) *loadClient {
	c := r.cluster
	return &loadClient{r, c.connect(r.via[i%len(r.via)]), rand.New(rand.NewPCG(c.random.Uint64(), 0))}
}

func (c *loadClient) do(args ...string) client.Value { return c.pipeline(args)[0] }

// pipeline sends commands in one write, and returns a reply for each. A missing reply is the zero value.
func (c *loadClient) pipeline(commands ...[]string) []client.Value {
	replies, err := c.conn.pipeline(commands...)
	if err != nil {
		c.run.fail("%.40q: %w", commands, err)
	}
	isError := func(v client.Value) bool { return v.Kind == client.Error }
	for i, v := range replies {
		if isError(v) || slices.ContainsFunc(v.Elems, isError) {
			c.run.fail("%.40q: %s", commands[i], v.Format())
		}
	}
	return replies
}

func (c *loadClient) evalSHA(sha string, keys []string, args ...string) client.Value {
	return c.do(slices.Concat([]string{"EVALSHA", sha, strconv.Itoa(len(keys))}, keys, args)...)
}

// multi runs commands in a transaction, and returns the reply to EXEC.
func (c *loadClient) multi(commands ...[]string) client.Value {
	return c.pipeline(transaction(commands...)...)[len(commands)+1]
}

// transaction puts commands between MULTI and EXEC.
func transaction(commands ...[]string) [][]string {
	return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
}

// integer returns the number in a reply, or 0 if it has none.
func integer(v client.Value) int {
	n, _ := strconv.Atoi(string(v.Text))
	return n
}
