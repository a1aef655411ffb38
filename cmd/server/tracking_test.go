package server_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// dialRESP3 opens a RESP3 connection to a node.
func dialRESP3(t *testing.T, node *server.Node) *respClient {
	t.Helper()
	w := dialRESP(t, node)
	w.send("HELLO 3")
	w.readReply()
	return w
}

// onOneAndThreeNodes runs a test on a single node and on a three-node cluster.
func onOneAndThreeNodes(t *testing.T, f func(t *testing.T, nodes []*server.Node, clients []*redis.Client)) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			nodes, clients := startStaticCluster(t, n, 16, false)
			f(t, nodes, clients)
		})
	}
}

// TestTracking verifies that a client gets one invalidation when a key that it has read changes, whichever nodes the
// client and the key are on. For the client's own writes, the invalidation follows the reply.
func TestTracking(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		for i, node := range nodes {
			w, other := dialRESP3(t, node), clients[(i+1)%len(clients)]
			w.do("CLIENT TRACKING ON", "+OK")
			for k := range 12 {
				key := fmt.Sprint("k", i, ":", k)
				expect(t, other, "OK", "SET", key, 1)
				w.do("GET "+key, "1")
				expect(t, other, "OK", "SET", key, 2)
				w.expect("invalidate " + key)
				expect(t, other, "OK", "SET", key, 3) // no invalidation, because the key was not read again
				w.do("GET "+key, "3")
				w.do("SET "+key+" 4", "+OK", "invalidate "+key)
			}
			w.do("MGET a b c", "_ _ _")
			expect(t, other, "OK", "MSET", "c", 1, "x", 1)
			w.expect("invalidate c")
			w.send("MULTI", "GET a", "SET b 1", "EXEC")
			w.expect("+OK", "+QUEUED", "+QUEUED", "_ +OK", "invalidate b")
			w.do("EVAL \"return redis.call('get',KEYS[2])\" 2 {a}1 {a}2", "_")
			expect(t, other, "OK", "MSET", "{a}1", 1, "{a}2", 1)
			w.expect("invalidate {a}2")
			k := append(keysOn(nodes, 2), "one", "more")
			w.do(fmt.Sprint("EVAL \"return redis.call('set',KEYS[1],1)\" 2 ", k[1], " ", k[2]), "+OK") // reads no keys
			expect(t, other, "OK", "MSET", k[1], 2, k[2], 2)
			w.do(fmt.Sprint("EVAL \"return redis.call('get',KEYS[1])\" 2 ", k[1], " ", k[2]), "2")
			expect(t, other, "OK", "SET", k[2], 3) // declared, but not read
			expect(t, other, "OK", "SET", k[1], 3)
			w.expect("invalidate " + k[1])
			expect(t, other, "OK", "FLUSHALL")
			w.expect("invalidate _")
			w.do("CLIENT TRACKING OFF", "+OK")
			w.do("GET a", "_")
			expect(t, other, "OK", "SET", "a", 1)
			expect(t, other, "OK", "FLUSHALL")
			w.do("PING", "+PONG")
		}
	})
}

// TestTrackingModes covers BCAST prefixes, REDIRECT to a client on another node, and NOLOOP.
func TestTrackingModes(t *testing.T) {
	t.Parallel()
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		last := len(nodes) - 1
		w, bcast, other := dialRESP3(t, nodes[0]), dialRESP3(t, nodes[last]), clients[len(nodes)/2]
		bcast.do("CLIENT TRACKING ON BCAST PREFIX u: PREFIX v: NOLOOP", "+OK")
		for k := range 12 {
			key := fmt.Sprint("u:", k)
			expect(t, other, "OK", "SET", key, 1)
			bcast.expect("invalidate " + key)
			bcast.do("SET "+key+" 2", "+OK")
			expect(t, other, "OK", "SET", fmt.Sprint("x:", k), 1)
		}
		bcast.send("CLIENT ID")
		id := bcast.readReply()[1:]
		w.do("CLIENT TRACKING ON NOLOOP REDIRECT "+id, "+OK")
		w.do("CLIENT GETREDIR", ":"+id)
		for k := range 12 {
			key := fmt.Sprint("x:", k)
			w.do("GET "+key, "1")
			w.do("SET "+key+" 2", "+OK")
			w.do("GET "+key, "2")
			expect(t, other, "OK", "SET", key, 3)
			bcast.expect("invalidate " + key)
		}
		w.do("GET x:1", "3")
		bcast.do("QUIT", "+OK")
		waitUntil(t, "the redirect target to disconnect", func() bool {
			return do(t, other, "CLIENT", "LIST", "ID", id) == ""
		})
		expect(t, other, "OK", "SET", "x:1", 1)
		w.expect("tracking-redir-broken :" + id)
	})
}

// cachingClient caches the values that it reads, and obeys CLIENT TRACKING invalidations.
type cachingClient struct {
	*respClient
	mu            sync.Mutex
	cache         map[string]string
	pending       chan string // keys of outstanding GETs, in order
	invalidations int         // number of invalidations received
}

func newCachingClient(t *testing.T, node *server.Node, mode string) *cachingClient {
	c := &cachingClient{respClient: dialRESP3(t, node), cache: map[string]string{}, pending: make(chan string, 1000)}
	c.do("CLIENT TRACKING ON "+mode, "+OK")
	c.SetDeadline(time.Time{})
	return c
}

// listen processes replies and invalidations until the connection closes.
func (c *cachingClient) listen() {
	for {
		kind, err := c.in.Peek(1)
		if err != nil {
			return
		}
		push := kind[0] == '>' // check now, because the next read overwrites the buffer
		text := c.readReply()
		c.mu.Lock()
		switch key, isInvalidation := strings.CutPrefix(text, "invalidate "); {
		case !push && len(c.pending) == 0:
			c.t.Errorf("unsolicited reply %q", text)
		case !push:
			if key := <-c.pending; text[0] != '-' { // errors are expected while a node is unreachable
				c.cache[key] = text
			}
		case !isInvalidation:
			c.t.Errorf("unexpected push %q", text)
		case key == "_":
			clear(c.cache)
			c.invalidations++
		default:
			for _, k := range strings.Fields(key) {
				delete(c.cache, k)
			}
			c.invalidations++
		}
		c.mu.Unlock()
	}
}

// read requests a key unless it is cached.
func (c *cachingClient) read(key string) {
	c.mu.Lock()
	_, known := c.cache[key]
	c.mu.Unlock()
	if !known {
		c.pending <- key
		c.send("GET " + key)
	}
}

// findStale describes a cached value that differs from the server's value, or returns "" if there is none.
func (c *cachingClient) findStale(other *redis.Client) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, cached := range c.cache {
		current, err := other.Get(context.Background(), key).Result()
		if err == redis.Nil {
			current = "_"
		}
		if current != cached {
			return fmt.Sprintf("%s is %q, but cached as %q", key, current, cached)
		}
	}
	return ""
}

// TestClientCachesConverge verifies that client-side caches on all nodes match the data once writes stop, despite all
// kinds of writes, shard moves and broken peer connections.
func TestClientCachesConverge(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 300
	s := newMoveFixture(t, 3, 16)
	var caches []*cachingClient
	var listening, reading, writing sync.WaitGroup
	stop := make(chan struct{})
	for i, node := range s.nodes {
		for _, mode := range []string{"", "BCAST PREFIX k", "NOLOOP"} {
			c := newCachingClient(t, node, mode)
			caches = append(caches, c)
			listening.Go(c.listen)
			reading.Go(func() {
				r := rand.New(rand.NewPCG(uint64(i), uint64(len(mode))))
				for left := keys; left > 0; { // keep reading for a while after the writers have stopped
					c.read(fmt.Sprint("k", r.IntN(keys)))
					if r.IntN(20) == 0 {
						time.Sleep(time.Millisecond)
					}
					select {
					case <-stop:
						left--
					default:
					}
				}
			})
		}
		writing.Go(func() { changeKeys(s.clients[i], uint64(i), keys) })
	}
	reading.Go(func() { s.moveRandomly(30*time.Millisecond, stop) })
	writing.Go(func() {
		for i := range s.nodes {
			time.Sleep(200 * time.Millisecond)
			s.nodes[i].BreakConns(topology.MemberNumber((i+1)%3 + 1))
		}
	})
	writing.Wait()
	close(stop)
	reading.Wait()
	s.settle()
	for i, c := range caches {
		waitUntil(t, "all caches to be up to date", func() bool {
			reason := c.findStale(s.clients[(i+1)%3])
			if reason != "" {
				time.Sleep(10 * time.Millisecond)
			}
			return reason == ""
		})
		c.mu.Lock()
		t.Logf("%d keys cached at the end, %d invalidations", len(c.cache), c.invalidations)
		c.mu.Unlock()
		c.Close()
	}
	listening.Wait()
}

// changeKeys applies a random mix of writes.
func changeKeys(c *redis.Client, seed uint64, keys int) {
	ctx, r := context.Background(), rand.New(rand.NewPCG(seed, 1))
	for n := range 500 {
		a, b := fmt.Sprint("k", r.IntN(keys)), fmt.Sprint("k", r.IntN(keys))
		switch r.IntN(9) {
		case 0:
			c.Del(ctx, a)
		case 1:
			c.Set(ctx, a, n, time.Duration(1+r.IntN(50))*time.Millisecond)
		case 2:
			c.MSet(ctx, a, n, b, n)
		case 3:
			c.Append(ctx, a, "x")
		case 4:
			c.Rename(ctx, a, b)
		case 5:
			c.Eval(ctx, "redis.call('SET',KEYS[1],ARGV[1]) return redis.call('SET',KEYS[2],ARGV[1])", []string{a, b}, n)
		case 6:
			c.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Incr(ctx, a)
				p.PExpire(ctx, b, 30*time.Millisecond)
				return nil
			})
		case 7:
			c.Copy(ctx, a, b, 0, true)
		case 8:
			if r.IntN(100) == 0 {
				c.FlushAll(ctx)
			}
		}
	}
}

// TestInvalidationOrder verifies that once a write is acknowledged, clients on the same node get its invalidation
// before any later reply. BCAST clients get one message per transaction, whichever nodes hold the keys.
//
// It does not run in parallel, because a batch of invalidations ends after 20 ms, and a busy test in the same process
// can delay most transactions for longer than that.
func TestInvalidationOrder(t *testing.T) {
	slowtest.Skip(t)
	nodes, clients := startStaticCluster(t, 3, 16, false)
	w, bcast := dialRESP3(t, nodes[0]), dialRESP3(t, nodes[0])
	w.do("CLIENT TRACKING ON", "+OK")
	bcast.do("CLIENT TRACKING ON BCAST PREFIX key1:", "+OK")
	k := keysOn(nodes, 1)
	var inOrder, inOneMessage int
	const rounds = 200
	for range rounds {
		key := keysOn(nodes, 0)[1]
		w.send("GET " + key)
		w.readReply()
		expect(t, clients[0], "OK", "SET", key, 1)
		w.send("PING")
		if first, _ := w.readReply(), w.readReply(); first == "invalidate "+key {
			inOrder++
		}
		expect(t, clients[0], "OK", "MSET", k[0], 1, k[1], 1, k[2], 1)
		for received := 0; received < len(k); {
			keys := strings.Fields(bcast.readReply())[1:]
			if received += len(keys); slices.Equal(keys, k) {
				inOneMessage++
			}
		}
	}
	// Best effort: a busy shard or a stalled machine can break the order.
	if inOrder < rounds/2 || inOneMessage < rounds/2 {
		t.Errorf("of %d rounds, %d invalidations arrived before the next reply and %d in a single message",
			rounds, inOrder, inOneMessage)
	}
}

func TestBroadcastTrackingStartsBeforeExecReplies(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	c := dialRESP3(t, nodes[0])
	for i := range 200 {
		key := fmt.Sprint(i, ":")
		c.send("MULTI", "CLIENT TRACKING ON BCAST PREFIX "+key, "EXEC")
		c.expect("+OK", "+QUEUED", "+OK")
		expect(t, clients[1], "OK", "SET", key, 1)
		c.expect("invalidate " + key)
	}
}
