package session_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
)

// pipeline is a list of commands that a client sends in one write.
type pipeline [][]string

// repeated returns the concatenation of part(0) to part(n-1).
func repeated(n int, part func(i int) pipeline) (p pipeline) {
	for i := range n {
		p = append(p, part(i)...)
	}
	return p
}

func (c *rawClient) sendAll(p pipeline) {
	c.t.Helper()
	var out []byte
	for _, args := range p {
		out = append(out, encodeCommand(args...)...)
	}
	c.send(out)
}

func (c *rawClient) doAll(p pipeline) (replies []string) {
	c.t.Helper()
	c.sendAll(p)
	for range p {
		replies = append(replies, c.read())
	}
	return replies
}

const (
	declaredIncr = "return redis.call('INCR', KEYS[1])"
	declaredPush = "return redis.call('LPUSH', KEYS[1], 'job')"
	computedIncr = "return redis.call('INCR', ARGV[1])"
	computedPush = "return redis.call('LPUSH', ARGV[1], 'job')"
	incrLibrary  = "#!lua name=lib\nredis.register_function('incr', function(k) return redis.call('INCR', k[1]) end)"
)

// In a cluster of three nodes, shard i is on node i mod 3. The client is connected to node 0.
func TestRoundTripsOfPipelines(t *testing.T) {
	t.Parallel()
	// With several loops, messages and commands would use different connections, which the proxies count separately.
	tc, proxies := newProxiedCluster(t, 3, func(cfg *server.Config) { cfg.Loops = 1 })
	c := tc.dial(0)
	sha := strings.TrimPrefix(c.do("SCRIPT", "LOAD", declaredIncr), "$")
	c.do("FUNCTION", "LOAD", "REPLACE", incrLibrary)
	const depth = 16
	anywhere := func(i int) string { return keyInShard(i%testShards, i) }
	onNode1 := func(i int) string { return keyInShard(1+i%4*3, 100+i%5) }
	alternating := func(i, variant int) string { return keyInShard(1+i%2, variant+i) }
	anyList := func(i int) string { return keyInShard(i%testShards, 600) }
	list, stream := keyInShard(1, 200), func(i int) string { return keyInShard(i%testShards, 300) }
	for i := range testShards {
		c.do("XGROUP", "CREATE", stream(i), "g", "0", "MKSTREAM")
		c.do("XADD", stream(i), "1-1", "f", "v")
	}
	readGroup := func(key string, options ...string) pipeline {
		return pipeline{
			{"XGROUP", "SETID", key, "g", "0"},
			slices.Concat([]string{"XREADGROUP", "GROUP", "g", "c"}, options, []string{"STREAMS", key, ">"}),
			{"XACK", key, "g", "1-1"},
		}
	}
	channel := keyInShard(1, 900) // The proxies count only the messages that contain a key.
	tc.dial(1).do("SUBSCRIBE", channel)
	notifySubscriber := func(i int) pipeline {
		return pipeline{{"HSET", keyInShard(1, 400+i), "f", "v"}, {"PUBLISH", channel, "ready"}}
	}
	for _, test := range []struct {
		name, order string
		want        int64 // round trips to node 1
		part        func(i int) pipeline
	}{
		{"EVAL", "relaxed", 1, func(i int) pipeline { return pipeline{{"EVAL", declaredIncr, "1", anywhere(i)}} }},
		{"EVALSHA", "relaxed", 1, func(i int) pipeline { return pipeline{{"EVALSHA", sha, "1", anywhere(i)}} }},
		{"FCALL", "relaxed", 1, func(i int) pipeline { return pipeline{{"FCALL", "incr", "1", anywhere(i)}} }},
		{"undeclared keys", "relaxed", 1, func(i int) pipeline {
			return pipeline{{"EVAL", computedIncr, "1", onNode1(0), onNode1(i)}, {"GET", onNode1(i)}}
		}},
		{"EXEC", "relaxed", 1, func(i int) pipeline {
			return pipeline{{"MULTI"}, {"INCR", anywhere(i)}, {"EVALSHA", sha, "1", anywhere(i + 3)}, {"EXEC"}}
		}},
		{"XREADGROUP", "relaxed", 1, func(i int) pipeline { return readGroup(stream(i)) }},
		{"XREADGROUP BLOCK", "relaxed", 1, func(int) pipeline { return readGroup(stream(1), "BLOCK", "0") }},
		{"XREAD", "relaxed", 1, func(i int) pipeline { return pipeline{{"XREAD", "STREAMS", stream(i), "0"}} }},
		{"BLPOP", "relaxed", 1, func(int) pipeline { return pipeline{{"RPUSH", list, "x"}, {"BLPOP", list, "0"}} }},
		{"LPUSH and LTRIM", "relaxed", 1, func(int) pipeline {
			return pipeline{{"LPUSH", list, "x"}, {"LTRIM", list, "0", "9"}}
		}},
		{"jobs", "relaxed", 2, func(i int) pipeline {
			job := keyInShard((i+2)%testShards, 400+i)
			return pipeline{{"HSET", job, "f", "v"}, {"EXPIRE", job, "99"}, {"LPUSH", list, job}}
		}},
		{"messages", "relaxed", 1, func(i int) pipeline {
			return pipeline{{"HSET", keyInShard((i+2)%testShards, 400+i), "f", "v"}, {"PUBLISH", "jobs", "ready"}}
		}},
		{"INCR", "relaxed", 1, func(i int) pipeline { return pipeline{{"INCR", anywhere(i)}} }},
		{"only pushes", "relaxed", 1, func(i int) pipeline { return pipeline{{"LPUSH", anyList(i), "x"}} }},
		{"BLPOP on alternating nodes", "relaxed", depth / 2, func(i int) pipeline {
			return pipeline{{"RPUSH", alternating(i, 700), "x"}, {"BLPOP", alternating(i, 700), "0"}}
		}},
		{"undeclared keys on alternating nodes", "relaxed", depth / 2, func(i int) pipeline {
			return pipeline{{"EVAL", computedIncr, "1", alternating(i, 500), alternating(i, 500)}}
		}},
		{"write and push on alternating nodes", "relaxed", depth / 2, func(i int) pipeline {
			return pipeline{{"MULTI"}, {"INCR", alternating(i, 500)}, {"LPUSH", alternating(i, 800), "x"}, {"EXEC"}}
		}},
		{"EVAL on alternating nodes", "strict", depth / 2, func(i int) pipeline {
			return pipeline{{"EVAL", declaredIncr, "1", alternating(i, 500)}}
		}},
		{"jobs", "strict", depth, func(i int) pipeline {
			return pipeline{{"HSET", keyInShard(2, 400+i), "f", "v"}, {"LPUSH", list, "job"}}
		}},
		{"messages", "strict", depth, func(i int) pipeline {
			return pipeline{{"HSET", keyInShard(1, 400+i), "f", "v"}, {"PUBLISH", "jobs", "ready"}}
		}},
		{"messages with a subscriber", "relaxed", 2, notifySubscriber},
		{"messages with a subscriber", "strict", depth + 1, notifySubscriber}, // a message goes with the next HSET
		{"one node", "strict", 1, func(i int) pipeline { return pipeline{{"INCR", onNode1(i)}} }},
		{"alternating nodes", "strict", depth / 2, func(i int) pipeline {
			return pipeline{{"INCR", alternating(i, 500)}}
		}},
	} {
		c.expect("CONFIG SET pipeline-order "+test.order, "+OK")
		var got int64
		for range 20 { // A node refuses a call if a shard happens to be busy, which costs more round trips.
			proxies[1].batches.Store(0)
			for _, reply := range c.doAll(repeated(depth, test.part)) {
				if reply[0] == '-' {
					t.Fatalf("%s: %s", test.name, reply)
				}
			}
			if got = proxies[1].batches.Load(); got == test.want {
				break
			}
		}
		if got != test.want {
			t.Errorf("%s, %s: %d round trips, want %d", test.name, test.order, got, test.want)
		}
	}
}

// Work is not handed over while an earlier write is still waiting at its shard.
func TestPushesWaitForEarlierWrites(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	c, observer := tc.dial(0), tc.dial(2)
	job, marker := keyInShard(1, 1), keyInShard(2, 1)
	writes := []pipeline{
		{{"INCR", job}},
		{{"MSET", job, "1", keyInShard(5, 1), "1"}},
		{{"EVAL", declaredIncr, "1", job}},
		{{"MULTI"}, {"INCR", job}, {"EXEC"}},
	}
	for _, queueShard := range []int{0, 4, 2} { // on the client's node, the job's node and a third one
		queue := keyInShard(queueShard, 2)
		for _, push := range []pipeline{
			{{"LPUSH", queue, "job"}},
			{{"XADD", queue, "*", "f", "job"}},
			{{"EVAL", declaredPush, "1", queue}},
			{{"EVAL", computedPush, "1", queue, queue}},
			{{"MULTI"}, {"RPUSH", queue, "job"}, {"EXEC"}},
		} {
			for _, write := range writes {
				p := slices.Concat(pipeline{{"SET", marker, "1"}}, write, push)
				observer.do("DEL", queue, marker)
				tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
					c.sendAll(p)
					awaitQueued(1)
					tc.await("the first write", func() bool { return observer.do("EXISTS", marker) == ":1" })
					if observer.do("EXISTS", queue) != ":0" {
						t.Errorf("%q overtook %q", push, write)
					}
				})
				for range p {
					c.read()
				}
				observer.expect("EXISTS "+queue, ":1")
			}
		}
	}
}

// A message is not published while an earlier write is waiting at its shard, but later commands may run.
func TestPublishWaitsForEarlierCommands(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c, subscriber, observer := tc.dial(0), tc.dial(2), tc.dial(2)
		job, later, queue := keyInShard(1, 1), keyInShard(2, 1), keyInShard(5, 1)
		subscriber.do("SUBSCRIBE", "jobs")
		tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
			c.sendAll(pipeline{
				{"INCR", job}, {"PUBLISH", "jobs", "first"}, {"INCR", later}, {"RPUSH", queue, "job"},
				{"PUBLISH", "jobs", "second"}, {"INCR", later}, {"MULTI"}, {"INCR", job}, {"EXEC"},
			})
			awaitQueued(1)
			tc.await("the later writes", func() bool { return observer.do("GET", later) == "$2" })
			observer.expect("PUBLISH jobs marker", ":1")
		})
		for _, want := range []string{":1", ":1", ":1", ":1", ":1", ":2", "+OK", "+QUEUED", "*[:2]"} {
			if got := c.read(); got != want {
				t.Errorf("got the reply %s, want %s", got, want)
			}
		}
		for _, want := range []string{"marker", "first", "second"} {
			if got := subscriber.read(); !strings.Contains(got, want) {
				t.Errorf("got the message %s, want %s", got, want)
			}
		}
	})
}

// Nothing runs behind a command that blocks, and the commands behind it are checked when their turn comes.
func TestCommandsBehindBlockedCommand(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c, admin := tc.dial(0), tc.dial(0)
		list, a, b := keyInShard(1, 1), keyInShard(1, 2), keyInShard(3, 1)
		admin.expect("ACL SETUSER u on nopass ~* +@all -decr", "+OK", "RPUSH "+list+" first", ":1")
		c.expect("AUTH u x", "+OK")
		c.sendAll(pipeline{
			{"BLPOP", list, "0"}, {"BLPOP", list, "0"}, {"INCR", a}, {"DECR", a}, {"SET", b, "x"},
			{"EVAL", declaredIncr, "1", a}, {"BLPOP", list, "0.001"}, {"INCR", a},
		})
		if got := c.read(); got != "*[$"+list+" $first]" {
			t.Fatalf("the first BLPOP replied %q", got)
		}
		tc.await("the client to block", func() bool { return admin.info("blocked_clients") == "1" })
		admin.expect("GET "+a, "nil", "ACL SETUSER u -set", "+OK", "RPUSH "+list+" second", ":1")
		for _, want := range []string{"*[$" + list + " $second]", ":1", "-NOPERM", "-NOPERM", ":2", "*[]", ":3"} {
			if got := c.read(); !strings.HasPrefix(got, want) {
				t.Errorf("got %q, want prefix %q", got, want)
			}
		}
		if got := c.info("cmdstat_blpop"); !strings.HasPrefix(got, "calls=3,") {
			t.Errorf("BLPOP was counted as %q", got)
		}
	})
}

// The replies to random pipelines on a few keys equal those of a single node, which runs one command at a time. Another
// client keeps the shards busy, so that calls are also refused.
func TestRandomPipelinesMatchSingleNode(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c, oracle, other := tc.dial(0), newTestCluster(t, 1, portable).dial(0), tc.dial(1)
		var stop atomic.Bool
		var disturber sync.WaitGroup
		defer disturber.Wait()
		defer stop.Store(true)
		disturber.Go(func() {
			for !stop.Load() {
				other.do("DBSIZE")
				other.do("KEYS", "none")
			}
		})
		for seed := range uint64(60) {
			r := rand.New(rand.NewPCG(seed, 0))
			c.expect("CONFIG SET pipeline-order "+[]string{"relaxed", "relaxed", "strict"}[seed%3], "+OK")
			shards := [][]int{{1, 4}, {1, 4, 7, 2}, {0, 1, 2}}[r.IntN(3)]
			p := repeated(1+r.IntN(60), func(int) pipeline { return randomRequest(r, shards) })
			if got, want := c.doAll(p), oracle.doAll(p); !slices.Equal(got, want) {
				for i := range p {
					t.Logf("%q: got %s, want %s", p[i], got[i], want[i])
				}
				t.Fatalf("seed %d: the replies differ", seed)
			}
		}
	})
}

// randomRequest returns a command or transaction on keys of the given shards.
func randomRequest(r *rand.Rand, shards []int) pipeline {
	key := func(variant int) string { return keyInShard(shards[r.IntN(len(shards))], variant) }
	counter, other, list, value := key(r.IntN(2)), key(r.IntN(2)), key(2), strconv.Itoa(r.IntN(1000))
	both := fmt.Sprintf("redis.call('INCRBY', KEYS[1], %d) return redis.call('INCR', KEYS[2])", r.IntN(3))
	choices := []pipeline{
		{{"INCR", counter}},
		{{"GET", counter}},
		{{"MGET", counter, other}},
		{{"MSET", counter, value, other, value}},
		{{"EVAL", declaredIncr, "1", counter}},
		{{"EVAL", both, "2", counter, other}},
		{{"EVAL", computedIncr, "1", counter, other}},
		{{"EVALSHA", strings.Repeat("0", 40), "1", counter}},
		{{"RPUSH", list, value}},
		{{"LPOP", list}},
		{{"PUBLISH", "channel", value}},
		{{"BLPOP", list, "0.001"}},
		{{"LMOVE", list, key(2), "LEFT", "RIGHT"}},
		{{"MULTI"}, {"INCR", counter}, {"RPUSH", list, value}, {"LPOP", counter}, {"EXEC"}},
		{{"MULTI"}, {"EVAL", computedIncr, "1", counter, other}, {"BLPOP", list, "0"}, {"EXEC"}},
		{{"INCR", other}, {"WATCH", other}, {"INCR", counter}, {"MULTI"}, {"GET", other}, {"EXEC"}},
	}
	return choices[r.IntN(len(choices))]
}
