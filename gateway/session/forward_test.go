package session_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// The replies to a long pipeline stay in order, even if it mixes local, forwarded, multi-node, connection-level and
// rejected commands.
func TestPipelinesKeepTheirOrder(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		var wg sync.WaitGroup
		for i := range tc.nodes {
			wg.Go(func() { checkMixedPipeline(tc.dial(i), i, 2000) })
		}
		wg.Wait()
	})
}

// checkMixedPipeline sends a pipeline of up to n commands on keys that no other client uses, and checks the replies
// against a model.
func checkMixedPipeline(c *rawClient, seed, n int) {
	r := rand.New(rand.NewPCG(uint64(seed), 1))
	counters := map[string]int{}
	var want []string
	var in []byte
	add := func(reply string, list ...string) {
		in = append(in, encodeCommand(list...)...)
		want = append(want, reply)
	}
	for i := range n {
		k := fmt.Sprintf("p%d.%d", seed, r.IntN(40))
		switch r.IntN(12) {
		case 0, 1, 2, 3:
			counters[k]++
			add(fmt.Sprint(":", counters[k]), "INCR", k)
		case 4, 5, 6:
			if counters[k] == 0 {
				add("nil", "GET", k)
			} else {
				add(fmt.Sprint("$", counters[k]), "GET", k)
			}
		case 7:
			add("$"+fmt.Sprint(i), "ECHO", fmt.Sprint(i))
		case 8:
			if counters[k] > 0 {
				add("-WRONGTYPE Operation against a key holding the wrong kind of value", "LPUSH", k, "x")
			}
		case 9:
			add("-ERR wrong number of arguments for 'get' command", "GET", k, k)
		case 10:
			other := fmt.Sprintf("p%d.%d", seed, r.IntN(40))
			existing := 0
			for _, key := range []string{k, other} {
				if counters[key] > 0 {
					existing++
				}
			}
			add(fmt.Sprint(":", existing), "EXISTS", k, other)
		case 11:
			counters[k] = i + 1
			add("+OK", "SET", k, fmt.Sprint(i+1))
		}
	}
	sent := make(chan struct{})
	go func() { defer close(sent); c.send(in) }()
	for i, w := range want {
		if got := c.read(); got != w {
			c.t.Errorf("reply %d of client %d is %q, want %q", i, seed, got, w)
			break
		}
	}
	<-sent
}

// withLockedShard calls f while holding the mailbox lock of the given shard on the given node. f can call awaitQueued
// to wait until n requests are queued on the shard.
func (tc *testCluster) withLockedShard(node, shardIndex int, f func(awaitQueued func(n int))) {
	h := tc.nodes[node].Coordinator.Shards.Get(shardIndex)
	for !h.TryLock() {
		runtime.Gosched()
	}
	defer h.Unlock()
	h.SendTick(time.Now().UnixMilli()) // The mailbox then has exactly one tick, which must not count as a request.
	f(func(n int) {
		tc.await("requests to queue on the locked shard", func() bool { return h.QueueLen() >= n+1 })
	})
}

// The replies to fast commands wait for the reply to an earlier slow command, whichever node runs the slow command.
func TestFastRepliesWaitForEarlierSlowReply(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		for _, slowNode := range []int{0, 1, 2} {
			c := tc.dial(0)
			slow, remoteKey, localKey := keyInShard(slowNode, 1), keyInShard(slowNode+3, 2), keyInShard(3, 3)
			tc.withLockedShard(slowNode, slowNode, func(awaitQueued func(int)) {
				c.send(slices.Concat(
					encodeCommand("SET", slow, "slow"), encodeCommand("SET", remoteKey, "far"),
					encodeCommand("SET", localKey, "near"),
					encodeCommand("GET", keyInShard(5, 4)), encodeCommand("STRLEN", localKey), encodeCommand("PING"),
					encodeCommand("GET", slow),
				))
				awaitQueued(1)
				if err := c.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
					t.Fatal(err)
				}
				if b, err := c.in.Peek(1); err == nil {
					t.Fatalf("got reply %q before the reply to an earlier command", b)
				}
			})
			for _, want := range []string{"+OK", "+OK", "+OK", "nil", ":4", "+PONG", "$slow"} {
				if got := c.read(); got != want {
					t.Fatalf("slow command on node %d: got %q, want %q", slowNode+1, got, want)
				}
			}
		}
	})
}

// CLIENT REPLY also applies to forwarded commands.
func TestClientReplyAndForwarding(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c := tc.dial(0)
		remoteKey, localKey := keyInShard(1, 1), keyInShard(0, 1)
		for range 20 {
			c.expect(
				"DEL "+remoteKey+" "+localKey, ":"+c.do("EXISTS", remoteKey, localKey)[1:],
				"INCR "+remoteKey, ":1",
				"CLIENT REPLY SKIP", "",
				"INCR "+remoteKey, "",
				"INCR "+remoteKey, ":3",
				"CLIENT REPLY SKIP", "",
				"INCR "+localKey, "",
				"GET "+remoteKey, "$3",
				"CLIENT REPLY OFF", "",
				"INCR "+remoteKey, "",
				"INCR "+localKey, "",
				"LPUSH "+remoteKey+" x", "",
				"GET "+remoteKey, "",
				"CLIENT REPLY ON", "+OK",
				"GET "+remoteKey, "$4",
				"GET "+localKey, "$2",
			)
		}
	})
}

// A client that has closed its write side receives all replies before the connection closes.
func TestHalfClosedClients(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		for round := range 5 {
			c := tc.dial(round % 3)
			var in []byte
			const count = 500
			for i := range count {
				in = append(in, encodeCommand("APPEND", keyInShard(i%testShards, 100+round), "x")...)
			}
			c.send(in)
			if err := c.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			for i := range count {
				if got, want := c.read(), fmt.Sprint(":", i/testShards+1); got != want {
					t.Fatalf("reply %d is %s, want %s", i, got, want)
				}
			}
			if b, err := io.ReadAll(c.in); len(b) > 0 || err != nil {
				t.Fatalf("after the last reply: got %q, %v", b, err)
			}
		}
	})
}

func TestLargeValuesAcrossNodes(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		var wg sync.WaitGroup
		for i := range tc.nodes {
			wg.Go(func() {
				c := tc.dial(i)
				var in []byte
				for j := range 2 {
					value := strings.Repeat(string(rune('a'+j)), 5<<20)
					in = append(in, encodeCommand("SET", keyInShard(j, i), value)...)
					in = append(in, encodeCommand("STRLEN", keyInShard(j, i))...)
					in = append(in, encodeCommand("GET", keyInShard(j, i))...)
				}
				go func() {
					if _, err := c.Write(in); err != nil {
						t.Error(err)
					}
				}()
				for j := range 2 {
					for _, want := range []string{
						"+OK", fmt.Sprint(":", 5<<20), "$" + strings.Repeat(string(rune('a'+j)), 5<<20),
					} {
						if got := c.read(); got != want {
							t.Errorf("got %.20q of %d bytes, want %.20q", got, len(got), want)
							return
						}
					}
				}
			})
		}
		wg.Wait()
	})
}

func TestRESP3AcrossNodes(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	for i := range tc.nodes {
		c := tc.dial(i)
		c.do("HELLO", "3")
		for _, index := range []int{0, 1, 2} {
			k := keyInShard(index, 1)
			c.expect(
				"DEL "+k, c.predictDel(k),
				"HSET "+k+" f v", ":1",
				"HGETALL "+k, "%[$f $v]",
				"HGET "+k+" nothing", "_",
				"DEL "+k, ":1",
				"ZADD "+k+" 1.5 m", ":1",
				"ZSCORE "+k+" m", ",1.5",
				"DEL "+k, ":1",
				"SADD "+k+" m", ":1",
				"SMEMBERS "+k, "~[$m]",
			)
			resp2 := tc.dial(i)
			resp2.expect("SMEMBERS "+k, "*[$m]") // a RESP2 client that shares the event loop and peer connection
		}
	}
}

// predictDel returns the reply that DEL would return for key.
func (c *rawClient) predictDel(key string) string { return c.do("EXISTS", key) }

// Errors from forwarded commands are counted on the client's node, like errors from local commands.
func TestForwardedErrorsAreCounted(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	c := tc.dial(0)
	remoteKey := keyInShard(1, 1)
	c.expect("CONFIG RESETSTAT", "+OK", "SET "+remoteKey+" text", "+OK")
	for range 3 {
		if got := c.do("LPUSH", remoteKey, "x"); !strings.HasPrefix(got, "-WRONGTYPE") {
			t.Fatal(got)
		}
	}
	if got := c.do("INCR", remoteKey); !strings.HasPrefix(got, "-ERR") {
		t.Fatal(got)
	}
	if got := c.info("cmdstat_lpush"); !strings.Contains(got, "calls=3,") || !strings.Contains(got, "failed_calls=3") {
		t.Errorf("cmdstat_lpush:%s", got)
	}
	for field, want := range map[string]string{
		"errorstat_WRONGTYPE": "count=3", "errorstat_ERR": "count=1", "total_error_replies": "4",
	} {
		if got := c.info(field); got != want {
			t.Errorf("%s:%s, want %s", field, got, want)
		}
	}
}

// CLIENT LIST reports the calling client's input buffer size as of when the command arrived, even though the reply
// waits for other nodes.
func TestClientListShowsItsOwnInput(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		c := newTestCluster(t, nodes, false).dial(0)
		if got := c.do("CLIENT", "LIST"); !strings.Contains(got, " qbuf=26 ") ||
			!strings.Contains(got, " cmd=client|list ") {
			t.Errorf("%d nodes: %s", nodes, got)
		}
	}
}

// Blocking commands, transactions and forwarded commands can be interleaved on one connection.
func TestForwardingBetweenOtherCommands(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	c := tc.dial(0)
	remoteKey, localKey := keyInShard(1, 1), keyInShard(0, 1)
	for range 20 {
		c.expect(
			"SET "+remoteKey+" 1", "+OK",
			"MULTI", "+OK",
			"INCR "+remoteKey, "+QUEUED",
			"INCR "+localKey, "+QUEUED",
			"EXEC", "*[:2 "+c.predictIncr(localKey)+"]",
			"INCR "+remoteKey, ":3",
			"SELECT 1", "+OK",
			"GETDEL "+remoteKey, "nil",
			"SET "+remoteKey+" other", "+OK",
			"GETDEL "+remoteKey, "$other",
			"SELECT 0", "+OK",
			"GET "+remoteKey, "$3",
			"MSET "+remoteKey+" 7 "+localKey+" 0", "+OK",
			"GET "+remoteKey, "$7",
			"EVAL return(redis.call('INCR',KEYS[1])) 1 "+remoteKey, ":8",
			"GET "+remoteKey, "$8",
			"DEL "+remoteKey, ":1",
			"RPUSH "+remoteKey+" a", ":1",
			"BLPOP "+remoteKey+" 1", "*[$"+remoteKey+" $a]",
			"EXISTS "+remoteKey, ":0",
		)
	}
}

// predictIncr returns the reply that INCR would return for key.
func (c *rawClient) predictIncr(key string) string {
	n, _ := strconv.Atoi(strings.TrimPrefix(c.do("GET", key), "$"))
	return fmt.Sprint(":", n+1)
}

func mallocs(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.Mallocs - before.Mallocs)
}

// In steady state, forwarding a command does not allocate on either node.
func TestForwardingDoesNotAllocate(t *testing.T) {
	slowtest.Skip(t)
	if os.Getenv("TROUPE_TEST_LOG_DELAY") != "" { // only builds with the testhooks tag use this variable
		t.Skip("the delayed log allocates")
	}
	tc := newTestCluster(t, 2, false)
	for name, args := range map[string][]string{
		"GET": {"GET", keyInShard(1, 1)}, "SET": {"SET", keyInShard(1, 1), "value"},
	} {
		c := tc.dial(0)
		in := encodeCommand(args...)
		c.do("SET", keyInShard(1, 1), "value")
		out := make([]byte, 64)
		roundTrip := func() {
			if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Write(in); err != nil {
				t.Fatal(err)
			}
			if _, err := c.TCPConn.Read(out); err != nil {
				t.Fatal(err)
			}
		}
		for range 200 {
			roundTrip()
		}
		const count = 1500
		began := time.Now()
		busy := mallocs(func() {
			for range count {
				roundTrip()
			}
		})
		// The nodes' background work also allocates, so measure it as a baseline.
		took := time.Since(began)
		idle := mallocs(func() { time.Sleep(took) })
		if busy > idle+count/3 {
			t.Errorf("%s: %d allocations for %d commands, %d when idle", name, busy, count, idle)
		}
	}
}

// If a multi-node command is rejected immediately, its error still precedes the replies to later commands.
func TestRejectedCallRepliesInOrder(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		c := newTestCluster(t, 3, portable).dial(0)
		keys := strings.Join([]string{keyInShard(0, 1), keyInShard(1, 1), keyInShard(2, 1)}, " ")
		const refused = "-ERR BITOP NOT must be called with a single source key."
		c.expect("BITOP NOT "+keys, refused, "PING", "+PONG", "BITOP NOT "+keys, refused, "MULTI", "+OK", "DISCARD",
			"+OK",
			"CLIENT REPLY SKIP", "", "BITOP NOT "+keys, "", "GET "+keyInShard(0, 1), "nil", "BITOP NOT "+keys, refused,
			"GET "+keyInShard(1, 1), "nil")
		c.send(slices.Concat(encodeCommand(strings.Fields("BITOP NOT "+keys)...), []byte("*x\r\n")))
		if got := c.read(); got != refused {
			t.Errorf("got %q as the reply before a protocol error", got)
		}
	})
}

// INFO retries a node whose shard is busy. A saga would queue for a lock on all of the shard's keys, and so make its
// other commands wait for any slow transaction.
func TestInfoDoesNotLockBusyShard(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	c, sagas := tc.dial(0), &tc.nodes[0].Server.Stats.CoordinatedSagas
	for range 5 { // INFO does fall back to a saga if this goroutine is starved while it holds the lock.
		before := sagas.Load()
		tc.withLockedShard(1, 1, func(func(int)) {
			c.send(encodeCommand("INFO", "keyspace"))
			time.Sleep(50 * time.Millisecond)
		})
		if got := c.read(); !strings.Contains(got, "# Keyspace") {
			t.Fatalf("INFO replied %q", got)
		}
		if sagas.Load() == before {
			return
		}
	}
	t.Error("INFO always ran as a saga")
}
