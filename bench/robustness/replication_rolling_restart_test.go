package robustness

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

var restarts = flag.Int("restarts", 3, "number of nodes that TestRollingRestart restarts, one at a time")

// balancedClient returns a client that behaves as if it were behind a load balancer. It connects to n, or to another
// node if n is unreachable. It uses go-redis's default retries for commands that were not delivered.
func (n *node) balancedClient() *redis.Client {
	at := 0
	for i, o := range n.c.nodes {
		if o == n {
			at = i
		}
	}
	client := redis.NewClient(&redis.Options{
		Addr: n.addr(), PoolSize: 1, ReadTimeout: replyTimeout, DisableIdentity: true,
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var errs []error
			for i := range n.c.nodes {
				conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", n.c.nodes[(at+i)%len(n.c.nodes)].addr())
				if err == nil {
					return conn, nil
				}
				errs = append(errs, err)
			}
			return nil, errors.Join(errs...)
		},
	})
	n.c.t.Cleanup(func() { client.Close() })
	return client
}

// startProbe increments keys on all shards through each of the given nodes until finish is called. It fails the test on
// the first error. finish returns the highest latency.
func (c *cluster) startProbe(nodes ...*node) (finish func() time.Duration) {
	stop, ended, longest := make(chan struct{}), make(chan struct{}), make([]time.Duration, len(nodes))
	go func() {
		defer close(ended)
		var all sync.WaitGroup
		defer all.Wait()
		for at, n := range nodes {
			client := n.client(1)
			all.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					case <-time.After(time.Millisecond):
					}
					start := time.Now()
					if err := client.Incr(context.Background(), fmt.Sprint("probe", at, ".", i%64)).Err(); err != nil {
						c.t.Errorf("client of %s failed while another node was restarting: %v after %v",
							n.name, err, time.Since(start))
						return
					}
					longest[at] = max(longest[at], time.Since(start))
				}
			})
		}
	}()
	return func() time.Duration {
		close(stop)
		<-ended
		return slices.Max(longest)
	}
}

// fullSyncCount returns the number of shards that the given nodes have sent in full syncs since they last started.
func fullSyncCount(t *testing.T, nodes ...*node) (shards int) {
	for _, n := range nodes {
		count, _ := strconv.Atoi(infoField(t, n.addr(), "sync_full"))
		shards += count
	}
	return shards
}

// TestRollingRestart stops and restarts the nodes of a replicated cluster one at a time under load. Clients must see no
// errors, no data may be lost, and no restart may need a full sync. Only the nightly tier requires that of every
// restart, because a replica on a busy machine can reconnect too late.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	// A node with one event loop also runs replication on it, so this test covers that mode.
	c := startPersistentReplicated(t, 3, 10000, "--io-threads", "1")
	tr := startCustomTraffic(t, 5, 2, (*node).balancedClient, retryableSteps, c.nodes...)
	time.Sleep(warmUp)
	var fullSyncs []int
	for i := range *restarts {
		n := c.nodes[i%len(c.nodes)]
		before := fullSyncCount(t, c.nodes...) - fullSyncCount(t, n)
		start, finish :=
			time.Now(), c.startProbe(slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })...)
		n.terminate()
		t.Logf("%s exited after %v; highest latency %v", n.name, time.Since(start), finish())
		finish = c.startProbe(slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })...)
		n.start()
		n.awaitStart()
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		t.Logf("%s is back after %v; highest latency %v", n.name, time.Since(start), finish())
		fullSyncs = append(fullSyncs, fullSyncCount(t, c.nodes...)-before)
	}
	t.Logf("shards fully synced per restart: %v", fullSyncs)
	if slices.Min(fullSyncs) > 0 || slowtest.TimeLimits() && slices.Max(fullSyncs) > 0 {
		t.Error("restarts needed full syncs")
	}
	tr.verify(c.nodes[0])
}
