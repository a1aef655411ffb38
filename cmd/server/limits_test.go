package server_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/reply"
)

// configureAll changes a setting on the given nodes only, like a flag. The catalog must have no value for it.
func configureAll(t *testing.T, nodes []*server.Node, name, value string) {
	t.Helper()
	for _, node := range nodes {
		if err := node.Settings.Set([][]byte{[]byte(name), []byte(value)}); err != "" {
			t.Fatal(err)
		}
	}
}

// repeated returns first followed by n copies of unit.
func repeated(first []any, n int, unit ...any) []any {
	return slices.Concat(first, slices.Repeat(unit, n))
}

func resultOf(t *testing.T, c *redis.Client, args ...any) any {
	t.Helper()
	v, err := c.Do(t.Context(), args...).Result()
	if err != nil {
		t.Fatalf("%.40v: %v", args[0], err)
	}
	return v
}

func wantError(t *testing.T, c *redis.Client, want reply.Error, args ...any) {
	t.Helper()
	if err := c.Do(t.Context(), args...).Err(); err == nil || !strings.Contains(err.Error(), string(want)) {
		t.Errorf("%.60v: got error %v, want %s", args[:min(len(args), 4)], err, want)
	}
}

// TestReplyLimit sends requests whose replies would be far larger than the stored data. Each request goes both to the
// key's primary and to another node.
func TestReplyLimit(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	configureAll(t, nodes, "proto-max-reply-len", "1mb")
	value, c := strings.Repeat("v", 100<<10), clients[0]
	keys := keysOn(nodes, 0)
	resultOf(t, c, "MSET", "{a}string", value, keys[0], value, keys[1], value)
	resultOf(t, c, "HSET", "{a}hash", "f", value)
	resultOf(t, c, "SADD", "{a}set", value)
	resultOf(t, c, "ZADD", "{a}zset", 1, value)
	resultOf(t, c, "XADD", "{a}stream", "1-1", "f", value)
	resultOf(t, c, "XGROUP", "CREATE", "{a}stream", "group", 0)
	resultOf(t, c, "RPUSH", "{a}list", "string")
	const n = 100
	const hmget = "local f = {} for i = 1, 100 do f[i] = 'f' end "
	for _, c := range clients {
		for _, args := range [][]any{
			repeated([]any{"HMGET", "{a}hash"}, n, "f"),
			repeated([]any{"HGETEX", "{a}hash", "EX", 1000, "FIELDS", n}, n, "f"),
			repeated([]any{"MGET"}, n, "{a}string"),
			repeated([]any{"MGET"}, n, keys[0], keys[1]),
			{"HRANDFIELD", "{a}hash", -n, "WITHVALUES"},
			{"SRANDMEMBER", "{a}set", -n},
			{"SRANDMEMBER", "{a}set", -10_000_000},
			{"ZRANDMEMBER", "{a}zset", -n},
			repeated([]any{"SORT", "{a}list", "ALPHA"}, n, "GET", "{a}*"),
			repeated([]any{"SORT", "{a}list", "ALPHA", "STORE", "{a}sorted"}, n, "GET", "{a}*"),
			repeated(repeated([]any{"XREAD", "STREAMS"}, n, "{a}stream"), n, 0),
			append(repeated([]any{"XCLAIM", "{a}stream", "group", "me", 0}, n, "1-1"), "FORCE"),
			{"EVAL", hmget + "redis.call('INCR', KEYS[2]) return #redis.pcall('HMGET', KEYS[1], unpack(f))", 2,
				"{a}hash", "{a}count"},
			{"EVAL", "redis.call('INCR', KEYS[2]) local v, t = redis.call('GET', KEYS[1]), {} for i = 1, 100 do t[i] " +
				"= v end return t",
				2, keys[0], keys[1] + "count"},
			repeated([]any{"COMMAND", "DOCS"}, 5000, "set"),
			repeated([]any{"COMMAND", "INFO"}, 50000, "set"),
		} {
			wantError(t, c, reply.ErrTooLarge, args...)
		}
		expect(t, c, "0", "EXISTS", "{a}count", keys[1]+"count", "{a}sorted")
		expect(t, c, "[]", "XPENDING", "{a}stream", "group", "-", "+", 1)
		// Repeated keys are read once.
		expect(t, c, "1", repeated([]any{"SUNIONSTORE", "{a}union"}, n, "{a}set")...)
		expect(t, c, fmt.Sprint(len(value)), repeated([]any{"BITOP", "XOR", "{a}xor"}, n, "{a}string")...)
		expect(t, c, "0", "BITCOUNT", "{a}xor")
	}
	for _, node := range nodes {
		if n := node.Server.Stats.RecoveredPanics.Load(); n != 0 {
			t.Errorf("%d commands panicked", n)
		}
	}
}

// TestReplyLimitLosesNoData verifies that large values stay readable, and that a write either returns its reply or is
// rolled back.
func TestReplyLimitLosesNoData(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	configureAll(t, nodes, "proto-max-reply-len", "1mb")
	value, keys := strings.Repeat("v", 1200<<10), keysOn(nodes, 0)
	for _, c := range clients {
		resultOf(t, c, "MSET", keys[0], value, "{"+keys[0]+"}2", value, keys[1], "small")
		if got := resultOf(t, c, "GET", keys[0]); got != value {
			t.Error("GET does not return a value that exceeds the limit")
		}
		if got := resultOf(t, c, "MGET", keys[0], keys[1]).([]any); got[0] != value || got[1] != "small" {
			t.Error("MGET does not return a value that exceeds the limit")
		}
		expect(t, c, fmt.Sprint(len(value)), "BITOP", "OR", "result", keys[0], "{"+keys[0]+"}2", keys[1])

		resultOf(t, c, "RPUSH", "list", value, value)
		wantError(t, c, reply.ErrTooLarge, "LMPOP", 1, "list", "LEFT", "COUNT", 2)
		_, err := c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
			p.GetDel(t.Context(), keys[0])
			p.Del(t.Context(), keys[1])
			p.LPop(t.Context(), "list")
			return nil
		})
		if err == nil || err.Error() != string(reply.ErrTooLarge) {
			t.Errorf("EXEC: %v", err)
		}
		expect(t, c, "2", "EXISTS", keys[0], keys[1])
		if got := resultOf(t, c, "LPOP", "list", 5).([]any); len(got) != 2 || got[1] != value {
			t.Errorf("LPOP returned %d elements, want the 2 large values", len(got))
		}
	}
}

// TestForwardedPipelineHasBackpressure verifies that the primary stops executing a pipeline while its client is not
// reading. Other clients must be served in the meantime, and all commands must still run once and in order.
func TestForwardedPipelineHasBackpressure(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	const rounds, size = 300, 256 << 10
	for _, read := range []string{"GET %s", "MGET %[1]s{x} %[1]s{x}missing"} {
		nodes, clients := startStaticCluster(t, 2, 4, false)
		tag := "{" + keysOn(nodes, 0)[1] + "}"
		var pipeline strings.Builder
		for i := range rounds {
			key := tag
			if read[0] == 'M' { // multi-key commands only run concurrently if their keys differ
				key = fmt.Sprint(tag, i, "-")
				resultOf(t, clients[1], "SETRANGE", key+"{x}", size-1, "v")
			}
			fmt.Fprintf(&pipeline, read+"\r\nINCR %[2]scount\r\n", key, tag)
		}
		resultOf(t, clients[1], "SETRANGE", tag, size-1, "v")
		conn, err := net.Dial("tcp", nodes[0].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, pipeline.String()); err != nil {
			t.Fatal(err)
		}
		count := func() int { n, _ := clients[0].Get(t.Context(), tag+"count").Int(); return n }
		eventually(t, "the first commands to run", func() bool { return count() > 0 })
		time.Sleep(100 * time.Millisecond) // a longer sleep would only make the test stricter
		if n := count(); n > rounds/2 {
			t.Errorf("%s: %d of %d replies were produced for a client that has read none", read, n, rounds)
		}
		_ = conn.SetReadDeadline(time.Now().Add(clusterTimeout))
		for in, next := bufio.NewReader(conn), 1; next <= rounds; {
			switch line, err := in.ReadString('\n'); {
			case err != nil || line[0] == '-':
				t.Fatalf("%s: round %d: %q, %v", read, next, line, err)
			case line == fmt.Sprintf("$%d\r\n", size):
				_, _ = in.Discard(size + 2)
			case line == fmt.Sprintf(":%d\r\n", next):
				next++
			case line[0] == ':':
				t.Fatalf("%s: INCR number %d returned %q", read, next, line)
			}
		}
	}
}

// TestCostlyRequestsAreRefused covers requests whose cost in time or memory is far larger than their size.
func TestCostlyRequestsAreRefused(t *testing.T) {
	skipLargeRequests(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	configureAll(t, nodes, "maxmemory", "1gb")
	configureAll(t, nodes, "proto-max-bulk-len", "4gb")
	configureAll(t, nodes, "proto-max-reply-len", "1mb")
	pattern, keys := "*"+strings.Repeat("a", 1000)+"b*", keysOn(nodes, 0)
	members := []any{"ZADD", "zset"}
	for i := range 2000 {
		members = append(members, i, i)
	}
	resultOf(t, clients[0], members...)
	for _, c := range clients {
		for _, args := range [][]any{
			{"KEYS", pattern}, {"SCAN", 0, "MATCH", pattern}, {"ZSCAN", "zset", 0, "MATCH", pattern},
			{"PSUBSCRIBE", pattern},
			{"PUBSUB", "CHANNELS", pattern}, {"COMMAND", "LIST", "FILTERBY", "PATTERN", pattern},
		} {
			wantError(t, c, reply.ErrPatternTooComplex, args...)
		}
		for _, args := range [][]any{
			{"SETRANGE", "pad", 3 << 30, "v"}, {"SETBIT", "pad", 24 << 30, 1},
			{"BITFIELD", "pad", "SET", "u8", 24 << 30, 1},
		} {
			wantError(t, c, reply.ErrOOM, args...)
		}
		wantError(t, c, reply.ErrCallMemory,
			"EVAL", "return redis.call('SETBIT', KEYS[1], ARGV[1], 1)", 2, keys[0], keys[1], 24<<30)
		expect(t, c, "100001", "EVAL", "return redis.call('SETRANGE', KEYS[1], 100000, 'v')", 2, keys[0], keys[1])
		expect(t, c, "1", "DEL", keys[0])
		wantError(t, c, "ERR too many elements", repeated([]any{"ZUNION", 1000}, 1000, "zset")...)
		if got := resultOf(t, c, "ZRANDMEMBER", "zset", -10000, "WITHSCORES").([]any); len(got) != 10000 {
			t.Errorf("ZRANDMEMBER returned %d elements, want 10000", len(got))
		}
	}
	for range 4 {
		sub := clients[0].Subscribe(t.Context(), "news")
		defer sub.Close()
		if _, err := sub.Receive(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range clients {
		wantError(t, c, "ERR the copies of this message", "PUBLISH", "news", strings.Repeat("m", 512<<10))
		expect(t, c, "4", "PUBLISH", "news", strings.Repeat("m", 64<<10))
	}
}

func TestSentinelEventsCannotBeForged(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	const reserved, forged = "reserved for Sentinel events", "mymaster 127.0.0.1 1 127.0.0.1 2"
	for _, c := range clients {
		for _, channel := range []string{"+switch-master", "+sdown", "-odown", "+slave-reconf-done"} {
			wantError(t, c, reserved, "PUBLISH", channel, forged)
			wantError(t, c, reserved, "SPUBLISH", channel, forged)
			wantError(t, c, reserved, "EVAL", "return redis.call('PUBLISH', ARGV[1], ARGV[2])", 1, keysOn(nodes, 0)[0],
				channel, forged)
		}
		expect(t, c, "0", "PUBLISH", "+15551234567", "an ordinary channel")
	}
}

// TestUnauthenticatedClientsAreEvicted verifies that unauthenticated clients can neither exhaust maxclients nor stay
// connected indefinitely.
func TestUnauthenticatedClientsAreEvicted(t *testing.T) {
	t.Parallel()
	node, _ := startWithConsole(t, "secret")
	configureAll(t, []*server.Node{node}, "maxclients", "4")
	var unauthenticated []net.Conn
	for range 4 {
		conn, err := net.Dial("tcp", node.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		unauthenticated = append(unauthenticated, conn)
	}
	eventually(t, "the unauthenticated clients to connect", func() bool { return node.Server.Clients.Count() == 4 })
	c := redis.NewClient(&redis.Options{Addr: node.Addr().String(), Password: "secret", MaxRetries: -1, PoolSize: 1})
	defer c.Close()
	eventually(t, "an authenticated client to be admitted", func() bool { return c.Ping(t.Context()).Err() == nil })
	id := resultOf(t, c, "CLIENT", "ID")
	node.Server.ReapIdle(time.Now().Add(time.Minute).UnixMilli())
	for _, conn := range unauthenticated {
		_ = conn.SetReadDeadline(time.Now().Add(clusterTimeout))
		if _, err := io.ReadAll(conn); err != nil {
			t.Errorf("a client that never authenticated is still connected: %v", err)
		}
	}
	if resultOf(t, c, "CLIENT", "ID") != id {
		t.Error("an authenticated client was disconnected")
	}
}
