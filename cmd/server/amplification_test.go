package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/stream"
)

// numberedArgs returns n arguments, formatted with the numbers 0 to n-1.
func numberedArgs(format string, n int) []any {
	args := make([]any, n)
	for i := range args {
		args[i] = fmt.Sprintf(format, i)
	}
	return args
}

func TestPatternWorkIsLimited(t *testing.T) {
	skipLargeRequests(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	configureAll(t, nodes, "notify-keyspace-events", "K$")
	filler, long := strings.Repeat("a", 500), strings.Repeat("a", 1<<20)
	subscribe := func(format string, n int) (receive func() error) {
		sub := clients[0].PSubscribe(t.Context())
		t.Cleanup(func() { _ = sub.Close() })
		receive = func() error { _, err := sub.Receive(t.Context()); return err }
		for _, p := range numberedArgs(format, n) {
			if err := sub.PSubscribe(t.Context(), p.(string)); err != nil {
				t.Fatal(err)
			}
			if err := receive(); err != nil {
				t.Fatal(err)
			}
		}
		return receive
	}
	receiveSuffix := subscribe("*"+filler+"%d", 200)
	for _, c := range clients {
		expect(t, c, "0", "PUBLISH", long, "x")
		expect(t, c, "1", "PUBLISH", long+"7", "x")
		// Receive the message now, so that it cannot match the patterns added below.
		if err := receiveSuffix(); err != nil {
			t.Fatal(err)
		}
	}
	receiveExpensive, receiveCheap := subscribe("*"+filler+"%d*", 20), subscribe("__key*@%d__:*", 1)
	for _, c := range clients {
		expect(t, c, "0", "PUBLISH", long[:600], "x")
		wantError(t, c, "ERR too many pattern subscriptions",
			append([]any{"PSUBSCRIBE"}, numberedArgs("*p%d*", 1025)...)...)
		wantError(t, c, "ERR too many pattern subscriptions",
			append([]any{"PSUBSCRIBE"}, numberedArgs(long+"*%d*", 1)...)...)
		wantError(t, c, "ERR too many patterns", repeated([]any{"CONFIG", "GET"}, 257, "*")...)
		wantError(t, c, reply.ErrPatternTooComplex, "CONFIG", "GET", "*"+filler+filler)
		wantError(t, c, reply.ErrPatternTooComplex, "KEYS", strings.Repeat("["+filler+"]", 2))
		wantError(t, c, "exceed 256 KiB", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", long)
		wantError(t, c, "The pattern is too complex", "ACL", "SETUSER", "u", "~*"+filler+filler)
		wantError(t, c, "The pattern is too complex", "ACL", "SETUSER", "u", "&*"+filler+filler)
	}
	expect(t, clients[1], "OK", "SET", long, "v")
	if err := receiveCheap(); err != nil {
		t.Errorf("the subscriber of a cheap pattern did not get the event: %v", err)
	}
	if receiveExpensive() == nil {
		t.Error("the subscriber of expensive patterns was not disconnected")
	}
}

// TestLargeValueIsProcessedOnce sends requests that would time out if a large value were processed once per argument.
// It does not run in parallel, because a node that is starved of CPU during such a request appears to be down.
func TestLargeValueIsProcessedOnce(t *testing.T) {
	skipLargeRequests(t)
	t.Parallel()
	const n = 20000
	nodes, clients := startStaticCluster(t, 2, 4, false)
	large, small := strings.Repeat("m", 4<<20), numberedArgs("small%d", n/10)
	resultOf(t, clients[0], "ZADD", "z", 1, large)
	resultOf(t, clients[0], "SADD", "s", large)
	resultOf(t, clients[0], "SETBIT", "bits", 64<<20, 1)
	resultOf(t, clients[0], repeated([]any{"XADD", "x", "1-1"}, 200000, "f", "v")...)
	resultOf(t, clients[0], "XGROUP", "CREATE", "x", "g", "$")
	resultOf(t, clients[0],
		slices.Concat([]any{"EVAL", "for _, k in ipairs(KEYS) do redis.call('SADD', k, 1) end return 1",
			len(small)}, small)...)
	for _, c := range clients {
		for _, key := range []string{"z", "s"} {
			expect(t, c, "1", repeated([]any{"ZINTERCARD", n}, n, key)...)
			expect(t, c, "0", repeated([]any{"ZDIFFSTORE", "out", n}, n, key)...)
			for _, command := range []string{"ZUNIONSTORE", "ZINTERSTORE"} {
				expect(t, c, "1", repeated([]any{command, "out", n}, n, key)...)
				if score := c.ZScore(t.Context(), "out", large).Val(); score != n {
					t.Errorf("%s of %s: got score %v, want %d", command, key, score, n)
				}
			}
		}
		expect(t, c, "1", append([]any{"ZDIFFSTORE", "out", n + 1, "z"}, numberedArgs("missing%d", n)...)...)
		expect(t, c, "1", append([]any{"ZDIFFSTORE", "out", len(small) + 1, "z"}, small...)...)
		expect(t, c, "0", append([]any{"ZINTERCARD", len(small) + 1, "z"}, small...)...)
		expect(t, c, "1", append([]any{"SDIFFSTORE", "out", "s"}, small...)...)
		expect(t, c, "8388609", append([]any{"BITOP", "AND", "out", "bits"}, numberedArgs("missing%d", n)...)...)
		expect(t, c, "0", "BITCOUNT", "out")
		resultOf(t, c, append(repeated([]any{"XCLAIM", "x", "g", "c", 0}, n, "1-1"), "JUSTID")...)
	}

	resultOf(t, clients[0], repeated([]any{"RPUSH", "list"}, 5*16384, "e")...)
	resultOf(t, clients[0], "SET", "weight_e", strings.Repeat("w", 220))
	configureAll(t, nodes, "proto-max-reply-len", "4mb")
	for _, c := range clients {
		wantError(t, c, reply.ErrTooLarge, "SORT", "list", "BY", "weight_*", "ALPHA", "LIMIT", 0, 1)
		wantError(t, c, reply.ErrTooLarge, "SORT", "list", "BY", "hash_*->"+large[:1000], "LIMIT", 0, 1)
	}
}

func TestConsumerNamesAreLimited(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 1, false)
	c, name := clients[0], strings.Repeat("n", stream.MaxName)
	expect(t, c, "OK", "XGROUP", "CREATE", "x", name, "$", "MKSTREAM")
	expect(t, c, "1", "XGROUP", "CREATECONSUMER", "x", name, name)
	for _, args := range [][]any{
		{"XGROUP", "CREATE", "x", name + "n", "$"}, {"XGROUP", "CREATECONSUMER", "x", name, name + "n"},
		{"XREADGROUP", "GROUP", name, name + "n", "STREAMS", "x", ">"},
		{"XCLAIM", "x", name, name + "n", 0, "1-1"}, {"XAUTOCLAIM", "x", name, name + "n", 0, "0"},
	} {
		wantError(t, c, stream.ErrLongName, args...)
	}
}

func TestRepeatedPendingReadsAreLimited(t *testing.T) {
	skipLargeRequests(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 2, 4, false)
	read := func(n int, id string) []any {
		return repeated(repeated([]any{"XREADGROUP", "GROUP", "g", "c", "STREAMS"}, n, "t"), n, id)
	}
	resultOf(t, clients[0], "EVAL", "for i = 1, 300 do redis.call('XADD', KEYS[1], i, 'f', 'v') end return 1", 1, "t")
	resultOf(t, clients[0], "XGROUP", "CREATE", "t", "g", "0")
	resultOf(t, clients[0], read(300, ">")...)
	for _, c := range clients {
		wantError(t, c, reply.ErrTooLarge, read(300, "0")...)
	}
	expect(t, clients[0], "1", "EVAL", "return redis.call('XPENDING', KEYS[1], 'g', '-', '+', 1)[1][4]", 1, "t")
	for _, c := range clients {
		expect(t, c, "300", "EVAL",
			"return #redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', KEYS[1], KEYS[1], 0, 0)[2][2]", 1, "t")
	}
}

// skipLargeRequests skips the test under -short and under the race detector. The race detector slows very large
// requests enough that nodes suspect each other of having failed.
func skipLargeRequests(t *testing.T) {
	t.Helper()
	slowtest.Skip(t)
	if slowtest.RaceDetector() {
		t.Skip("large requests are too slow under the race detector")
	}
}

func TestLongKeyWithManyArgumentsIsRefused(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 4, false)
	push := []any{"RPUSH", strings.Repeat("k", 1<<20)}
	expect(t, clients[0], "100", repeated(push, 100, "")...)
	wantError(t, clients[0], "ERR the key is too long", repeated(push, 5000, "")...)
}
