package robustness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

// replyTimeout is the longest time that a reply may take, regardless of failures on other nodes. It is twice
// maxReplyLatency to allow for a loaded machine.
const replyTimeout = 2 * maxReplyLatency

// maxReplyLatency is the time within which Troupe promises to reply to a command and to finish a saga.
const maxReplyLatency = 5 * time.Second

// tooSlow reports whether an operation has exceeded its time limit. Outside the nightly tier the machine may be busy,
// so an operation is too slow only if its client has given up waiting for the reply.
func tooSlow(took, limit time.Duration) bool {
	return took >= waitTimeout || slowtest.TimeLimits() && took > limit
}

// traffic is a set of clients that run until they are stopped. Each client writes only its own keys, so it knows what
// every read must return. The clients do not retry operations, and any error fails the test.
type traffic struct {
	t         *testing.T
	done      chan struct{}
	stepKinds int // number of leading trafficSteps entries in use
	wg        sync.WaitGroup
	clients   []*trafficClient
	slowest   atomic.Int64
	steps     atomic.Int64
	aborted   atomic.Int64 // EXECs that aborted although no watched key was modified
}

// A trafficClient is one client in a traffic set, with the data that it expects to find.
type trafficClient struct {
	*traffic
	via     *node
	client  *redis.Client
	rand    *rand.Rand
	prefix  string
	values  map[string]string
	counts  map[string]int64
	queued  []string
	written int
}

const (
	trafficKeys     = 60
	trafficCounters = 10
	trafficPause    = 3 * time.Millisecond // leaves CPU time for the nodes
)

// startTraffic starts perNode clients on each of the given nodes.
func startTraffic(t *testing.T, seed uint64, perNode int, nodes ...*node) *traffic {
	t.Helper()
	return startCustomTraffic(t, seed, perNode, func(n *node) *redis.Client {
		return n.client(1)
	}, len(trafficSteps), nodes...)
}

// startCustomTraffic starts perNode clients on each of the given nodes, creating them with the client function. They
// run only the first steps entries of trafficSteps.
func startCustomTraffic(
	t *testing.T, seed uint64, perNode int, client func(*node) *redis.Client, steps int, nodes ...*node,
) *traffic {
	tr := &traffic{t: t, done: make(chan struct{}), stepKinds: steps}
	for _, n := range nodes {
		for range perNode {
			id := len(tr.clients)
			tr.clients = append(tr.clients, &trafficClient{
				traffic: tr, via: n, client: client(n), rand: rand.New(rand.NewPCG(seed, uint64(id))),
				prefix: fmt.Sprintf("%x.%d:", seed, id), values: map[string]string{}, counts: map[string]int64{},
			})
		}
	}
	for _, c := range tr.clients {
		tr.wg.Go(c.run)
	}
	t.Cleanup(tr.stop)
	return tr
}

// stop stops the clients. It may be called more than once.
func (tr *traffic) stop() {
	select {
	case <-tr.done:
	default:
		close(tr.done)
		tr.wg.Wait()
		tr.t.Logf("%d steps by %d clients; the slowest took %v",
			tr.steps.Load(), len(tr.clients), time.Duration(tr.slowest.Load()))
	}
}

func (c *trafficClient) run() {
	ctx := context.Background()
	for {
		select {
		case <-c.done:
			return
		case <-time.After(time.Duration(c.rand.Int64N(int64(2 * trafficPause)))):
		}
		kind := trafficSteps[c.rand.IntN(c.stepKinds)]
		start := time.Now()
		err := kind.run(c, ctx)
		took := time.Since(start)
		c.steps.Add(1)
		if int64(took) > c.slowest.Load() {
			c.slowest.Store(int64(took))
		}
		if err != nil {
			c.t.Errorf("client of %s: %s failed after %v: %v", c.via.name, kind.name, took, err)
			return
		}
	}
}

var trafficSteps = []struct {
	name string
	run  func(c *trafficClient, ctx context.Context) error
}{
	{"SET", (*trafficClient).set}, {"GET", (*trafficClient).get}, {"MSET", (*trafficClient).mset},
	{"MGET", (*trafficClient).mget},
	{"a pipeline", (*trafficClient).pipeline}, {"EVAL", (*trafficClient).eval},
	{"blocking pop", (*trafficClient).queue}, {"RENAME", (*trafficClient).rename},
	// go-redis does not retry the following steps after a disconnect.
	{"EXEC", (*trafficClient).exec}, {"WATCH", (*trafficClient).watch},
}

// retryableSteps is the number of leading trafficSteps entries that go-redis can retry. It retries on a new connection
// if the old connection closed before the command was delivered.
const retryableSteps = 8

func (c *trafficClient) key() string { return c.prefix + strconv.Itoa(c.rand.IntN(trafficKeys)) }

func (c *trafficClient) keys(n int) []string {
	all := make([]string, n)
	for i, k := range c.rand.Perm(trafficKeys)[:n] {
		all[i] = c.prefix + strconv.Itoa(k)
	}
	return all
}

func (c *trafficClient) value() string {
	c.written++
	return fmt.Sprintf("%s%d", c.prefix, c.written)
}

// checkValue returns an error unless got equals want. An empty want means that the key is missing.
func checkValue(key string, got any, want string) error {
	if got == nil && want == "" || got == want {
		return nil
	}
	return fmt.Errorf("%s is %v, want %q", key, got, want)
}

func (c *trafficClient) set(ctx context.Context) error {
	k, v := c.key(), c.value()
	err := c.client.Set(ctx, k, v, 0).Err()
	c.values[k] = v
	return err
}

func (c *trafficClient) get(ctx context.Context) error {
	k := c.key()
	got, err := c.client.Get(ctx, k).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		return err
	}
	return checkValue(k, got, c.values[k])
}

func (c *trafficClient) mset(ctx context.Context) error {
	var pairs []any
	for _, k := range c.keys(6) {
		c.values[k] = c.value()
		pairs = append(pairs, k, c.values[k])
	}
	return c.client.MSet(ctx, pairs...).Err()
}

func (c *trafficClient) mget(ctx context.Context) error { return c.check(ctx, c.client, c.keys(8)) }

// check reads keys and compares them with the values that were written.
func (c *trafficClient) check(ctx context.Context, from *redis.Client, keys []string) error {
	got, err := from.MGet(ctx, keys...).Result()
	for i, k := range keys {
		if err == nil {
			err = checkValue(k, got[i], c.values[k])
		}
	}
	return err
}

func (c *trafficClient) counter() string {
	return c.prefix + "n" + strconv.Itoa(c.rand.IntN(trafficCounters))
}

func (c *trafficClient) exec(ctx context.Context) error {
	counters := []string{c.counter(), c.counter(), c.counter()}
	got := make([]*redis.IntCmd, len(counters))
	_, err := c.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		for i, k := range counters {
			got[i] = p.Incr(ctx, k)
		}
		return nil
	})
	for i, k := range counters {
		c.counts[k]++
		if err == nil && got[i].Val() != c.counts[k] {
			err = fmt.Errorf("%s is %d, want %d", k, got[i].Val(), c.counts[k])
		}
	}
	return err
}

func (c *trafficClient) pipeline(ctx context.Context) error {
	const pairs = 8
	keys := c.keys(pairs)
	got := make([]*redis.StringCmd, pairs)
	_, err := c.client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, k := range keys {
			c.values[k] = c.value()
			p.Set(ctx, k, c.values[k], 0)
			got[i] = p.Get(ctx, k)
		}
		return nil
	})
	for i, k := range keys {
		if err == nil {
			err = checkValue(k, got[i].Val(), c.values[k])
		}
	}
	return err
}

// eval swaps two values with a script that does not declare its second key.
func (c *trafficClient) eval(ctx context.Context) error {
	const swap = `local a, b = redis.call('GET', KEYS[1]), redis.call('GET', ARGV[1])
redis.call('SET', KEYS[1], b or ''); redis.call('SET', ARGV[1], a or ''); return {a or '', b or ''}`
	k := c.keys(2)
	got, err := c.client.Eval(ctx, swap, k[:1], k[1]).StringSlice()
	if err != nil {
		return err
	}
	if want := []string{c.values[k[0]], c.values[k[1]]}; !slices.Equal(got, want) {
		return fmt.Errorf("%v are %v, want %v", k, got, want)
	}
	c.values[k[0]], c.values[k[1]] = got[1], got[0]
	return nil
}

func (c *trafficClient) queue(ctx context.Context) error {
	list, other := c.prefix+"list", c.prefix+"other"
	if len(c.queued) < 5 {
		c.queued = append(c.queued, c.value())
		return c.client.RPush(ctx, list, c.queued[len(c.queued)-1]).Err()
	}
	got, err := c.client.BLPop(ctx, time.Second, other, list).Result()
	want := []string{list, c.queued[0]}
	c.queued = c.queued[1:]
	if err == nil && !slices.Equal(got, want) {
		return fmt.Errorf("%v, want %v", got, want)
	}
	return err
}

// watch runs a transaction under WATCH. No other client modifies its keys.
func (c *trafficClient) watch(ctx context.Context) error {
	k := c.keys(2)
	return c.client.Watch(ctx, func(tx *redis.Tx) error {
		got, err := tx.Get(ctx, k[0]).Result()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		if err := checkValue(k[0], got, c.values[k[0]]); err != nil {
			return err
		}
		v := c.value()
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Set(ctx, k[1], v, 0)
			return nil
		})
		if errors.Is(err, redis.TxFailedErr) {
			c.aborted.Add(1)
			return nil
		}
		c.values[k[1]] = v
		return err
	}, k...)
}

func (c *trafficClient) rename(ctx context.Context) error {
	k := c.keys(2)
	if c.values[k[0]] == "" {
		return c.set(ctx)
	}
	c.values[k[1]] = c.values[k[0]]
	delete(c.values, k[0])
	return c.client.Rename(ctx, k[0], k[1]).Err()
}

// storedKeys returns the keys that the clients have left in the cluster.
func (tr *traffic) storedKeys() (keys []string) {
	for _, c := range tr.clients {
		keys = slices.AppendSeq(keys, maps.Keys(c.values))
		keys = slices.AppendSeq(keys, maps.Keys(c.counts))
		if len(c.queued) > 0 {
			keys = append(keys, c.prefix+"list")
		}
	}
	return keys
}

// verify stops the clients and checks all their data through the given node.
func (tr *traffic) verify(from *node) {
	tr.t.Helper()
	tr.stop()
	client, ctx := from.client(1), testContext(tr.t)
	for _, c := range tr.clients {
		if err := c.check(ctx, client, slices.Collect(maps.Keys(c.values))); err != nil && len(c.values) > 0 {
			tr.t.Errorf("final check: %v", err)
		}
		for k, want := range c.counts {
			if got, err := client.Get(ctx, k).Int64(); err != nil || got != want {
				tr.t.Errorf("final check: %s is %d %v, want %d", k, got, err, want)
			}
		}
		if got, err := client.LRange(ctx, c.prefix+"list", 0, -1).Result(); err != nil || !slices.Equal(got, c.queued) {
			tr.t.Errorf("final check: %slist is %v %v, want %v", c.prefix, got, err, c.queued)
		}
	}
}
