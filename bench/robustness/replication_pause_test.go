package robustness

import (
	"context"
	"flag"
	"math/rand/v2"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/client"
)

var pauses = flag.Int("pauses", 2, "number of pauses in TestPausesNearLeaseExpiry")

// A counterChecker increments and reads counters. It checks that no counter decreases and that no two increments return
// the same value.
type counterChecker struct {
	t    *testing.T
	keys []string

	mu       sync.Mutex
	highest  map[string]int64      // the highest value returned to any client
	returned map[counterValue]bool // the values returned by increments
}

type counterValue struct {
	key   string
	value int64
}

// runClient sends pipelines to a node until ctx is done, reconnecting when necessary.
func (r *counterChecker) runClient(ctx context.Context, addr string) {
	for ctx.Err() == nil {
		if c, err := client.Dial(addr, clusterTimeout); err == nil {
			for ctx.Err() == nil && r.sendPipeline(c) {
			}
			c.Close()
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// sendPipeline sends single-key commands and a transaction in one pipeline, and reports whether the connection is still
// open.
func (r *counterChecker) sendPipeline(c *client.Conn) bool {
	a, b := r.keys[rand.IntN(len(r.keys))], r.keys[rand.IntN(len(r.keys))]
	r.mu.Lock()
	floorA, floorB := r.highest[a], r.highest[b]
	r.mu.Unlock()
	var replies [8]client.Value
	err := c.SendRaw([]byte("GET " + a + "\r\nINCR " + a + "\r\nMGET " + a + " " + b + "\r\nMULTI\r\nINCR " + a +
		"\r\nINCR " + b + "\r\nEXEC\r\nGET " + b + "\r\n"))
	for i := 0; i < len(replies) && err == nil; i++ {
		replies[i], err = c.Read(clusterTimeout)
	}
	r.observe(a, floorA, replies[0])
	r.observe(a, floorA, replies[1])
	r.observe(b, floorB, replies[7])
	for _, both := range [][]client.Value{replies[2].Elems, replies[6].Elems} {
		if len(both) == 2 {
			r.observe(a, floorA, both[0])
			r.observe(b, floorB, both[1])
		}
	}
	time.Sleep(rand.N(5 * time.Millisecond))
	return err == nil
}

// observe checks that a reply is at least floor, the counter's known value when the command was sent. It ignores error
// replies.
func (r *counterChecker) observe(key string, floor int64, v client.Value) {
	n, err := strconv.ParseInt(string(v.Text), 10, 64)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if n < floor {
		r.t.Errorf("%s decreased to %d from %d", key, n, floor)
	}
	if r.highest[key] = max(r.highest[key], n); v.Kind == client.Int {
		if r.returned[counterValue{key, n}] {
			r.t.Errorf("two increments of %s returned %d", key, n)
		}
		r.returned[counterValue{key, n}] = true
	}
}

// TestPausesNearLeaseExpiry pauses a node, usually for about as long as a failover takes, while clients of all nodes
// increment counters. The node must neither serve stale reads nor acknowledge writes that are then lost.
func TestPausesNearLeaseExpiry(t *testing.T) {
	t.Parallel()
	c := startReplicated(t, 3)
	r := &counterChecker{t: t, highest: map[string]int64{}, returned: map[counterValue]bool{}}
	for _, n := range c.nodes {
		r.keys = append(r.keys, c.keyOf(n, "one"), c.keyOf(n, "other"))
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i := range 3 * len(c.nodes) {
		addr := c.nodes[i%len(c.nodes)].addr()
		clients.Go(func() { r.runClient(ctx, addr) })
	}
	for i := range *pauses {
		pause := [...]time.Duration{2000*time.Millisecond + rand.N(600*time.Millisecond),
			2600*time.Millisecond + rand.N(2*time.Second),
			2000*time.Millisecond + rand.N(time.Second), 100*time.Millisecond + rand.N(10*time.Second)}[i%4]
		victim := c.nodes[rand.IntN(len(c.nodes))]
		time.Sleep(warmUp)
		victim.signal(syscall.SIGSTOP)
		time.Sleep(pause)
		victim.signal(syscall.SIGCONT)
		time.Sleep(warmUp)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
	}
	stop()
	clients.Wait()
	if t.Logf("%d increments", len(r.returned)); len(r.returned) == 0 {
		t.Error("no increment succeeded")
	}
}
