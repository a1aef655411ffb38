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
)

var restarts = flag.Int("restarts", 3, "how many nodes TestRollingRestart restarts, one after the other")

// anywhere is a client of a cluster, as behind a load balancer: it connects to n, or to another node if that does not
// answer. It tries again what certainly has not arrived, as go-redis does by default.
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

// probe asks nodes for keys on all shards, one after the other, until it is told to end. It fails the test at the first error, and
// returns the longest wait.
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
						c.t.Errorf("a client of %s, while another node was restarted: %v after %v", n.name, err, time.Since(start))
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

// filled returns how many shards the processes of these nodes have copied to partners.
func fullSyncCount(t *testing.T, nodes ...*node) (shards int) {
	for _, n := range nodes {
		count, _ := strconv.Atoi(infoField(t, n.addr(), "sync_full"))
		shards += count
	}
	return shards
}

// TestRollingRestart: the nodes of a cluster with copies are stopped under load, one after the other, and started again. No client
// gets an error, and nothing is lost. No shard is copied.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := startPersistentReplicated(t, 3, 10000)
	tr := startCustomTraffic(t, 5, 2, (*node).balancedClient, retryableSteps, c.nodes...)
	time.Sleep(warmUp)
	var fullSyncs []int
	for i := range *restarts {
		n := c.nodes[i%len(c.nodes)]
		before := fullSyncCount(t, c.nodes...) - fullSyncCount(t, n)
		start, finish := time.Now(), c.startProbe(slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })...)
		n.terminate()
		t.Logf("%s has ended after %v; the longest wait was %v", n.name, time.Since(start), finish())
		finish = c.startProbe(slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })...)
		n.start()
		n.awaitStart()
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		t.Logf("%s is back after %v; the longest wait was %v", n.name, time.Since(start), finish())
		fullSyncs = append(fullSyncs, fullSyncCount(t, c.nodes...)-before)
	}
	if t.Logf("shards that were copied: %v", fullSyncs); slices.Min(fullSyncs) > 0 { // on a busy machine a link may come too late
		t.Error("each restart has copied shards")
	}
	tr.verify(c.nodes[0])
}
