package server_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// TestLongCommandsDoNotBlockOthers runs a command that stores up to a million elements. Other clients must be able to
// use other keys in the same shards, and must never see a partial result. The test is not parallel, because its clients
// need a share of the processors while the command runs.
func TestLongCommandsDoNotBlockOthers(t *testing.T) {
	slowtest.BeforeMerge(t)
	for _, c := range []struct {
		nodes, all int
		add, size  string
		stores     [][]any
	}{
		{1, 200_000, "ZADD", "ZCARD",
			[][]any{{"ZUNIONSTORE", "to", 2, "a", "b"}, {"ZRANGESTORE", "range", "to", 0, -1}}},
		{3, 1_000_000, "SADD", "SCARD", [][]any{{"SUNIONSTORE", "to", "a", "b"}}},
	} {
		_, clients := startStaticCluster(t, c.nodes, 4, false)
		for i := range clients {
			clients[i] = clients[i].WithTimeout(time.Minute)
		}
		fillCollection(t, clients[0], c.add, "a", 0, c.all/2)
		fillCollection(t, clients[0], c.add, "b", c.all/2, c.all/2)
		for _, store := range c.stores {
			t.Run(store[0].(string), func(t *testing.T) {
				runAlongside(t, clients, store, []any{c.size, store[1]}, int64(c.all))
			})
		}
	}
}

// TestLongSearchesDoNotBlockOthers runs VSIM with an expensive filter, on both a local and a remote shard.
func TestLongSearchesDoNotBlockOthers(t *testing.T) {
	slowtest.Nightly(t)
	const elements = 2000
	ctx := context.Background()
	_, clients := startStaticCluster(t, 2, 4, false)
	pipe, attributes := clients[0].Pipeline(), `{"list":[`+strings.Repeat("0,", 4000)+`0]}`
	for i := range elements {
		pipe.Do(ctx, "VADD", "vectors", "VALUES", 2, i, 1000, i, "EF", 10, "SETATTR", attributes)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		for _, options := range [][]any{{"TRUTH"}, {"FILTER-EF", elements}} {
			ended := make(chan error)
			go func() {
				search := append([]any{"VSIM", "vectors", "ELE", 0, "FILTER", "1 in .list"}, options...)
				ended <- c.WithTimeout(time.Minute).Do(ctx, search...).Err()
			}()
			if completed := countCommandsUntil(t, c, "{vectors}other", ended); completed < minConcurrentCommands {
				t.Errorf("%v: only %d concurrent commands completed", options, completed)
			}
		}
	}
}

// countCommandsUntil writes a key until a long command has ended, and returns the number of writes.
func countCommandsUntil(t *testing.T, c *redis.Client, key string, ended <-chan error) int {
	for completed := 0; ; completed++ {
		select {
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
			return completed
		default:
			if err := c.Incr(context.Background(), key).Err(); err != nil {
				t.Error(err)
			}
		}
	}
}

// minConcurrentCommands is the minimum number of commands that other clients must complete during a long command. The
// long command runs in a few hundred short slices. If it held a shard or an event loop throughout, only about two
// commands would complete.
const minConcurrentCommands = 20

// runAlongside runs a long command while other clients send commands, and checks that its reply is want. sizeCmd is a
// command that returns the size of the long command's result.
func runAlongside(t *testing.T, clients []*redis.Client, longCmd, sizeCmd []any, want int64) {
	ctx, other := context.Background(), clients[len(clients)-1]
	var stop atomic.Bool
	pollerDone := make(chan struct{})
	go func() {
		defer close(pollerDone)
		for !stop.Load() {
			if n, err := other.Do(ctx, sizeCmd...).Int64(); err != nil || n != 0 && n != want {
				t.Errorf("a client saw a partial result of %d elements (error %v)", n, err)
			}
		}
	}()
	ended := make(chan error)
	go func() {
		n, err := clients[0].Do(ctx, longCmd...).Int64()
		if err == nil && n != want {
			err = fmt.Errorf("unexpected reply %d", n)
		}
		ended <- err
	}()
	for completed := 0; ; completed++ {
		select {
		case err := <-ended:
			stop.Store(true)
			if err != nil {
				t.Error(err)
			}
			<-pollerDone
			t.Logf("%d concurrent commands", completed)
			if completed < minConcurrentCommands {
				t.Errorf("only %d concurrent commands completed", completed)
			}
			return
		default: // keys in all shards, including the slot of the result
			if err := other.Get(ctx, fmt.Sprintf("{%v}%d", longCmd[1+completed%2], completed)).Err(); err != redis.Nil {
				t.Error(err)
			}
		}
	}
}

// fillCollection creates a collection of n consecutive numbers, starting at first.
func fillCollection(t *testing.T, c *redis.Client, add, key string, first, n int) {
	const batchSize = 10_000
	for ; n > 0; n, first = n-batchSize, first+batchSize {
		args := []any{add, key}
		for i := first; i < first+batchSize; i++ {
			if args = append(args, i); add == "ZADD" {
				args = append(args, i)
			}
		}
		if err := c.Do(context.Background(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCopyInSlices verifies that large values of all types are copied and renamed intact across shards, nodes and
// databases.
func TestCopyInSlices(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for nodes := 1; nodes <= 3; nodes += 2 {
		_, clients := startStaticCluster(t, nodes, 4, false, func(c *server.Config) { c.Test.SliceSize = 50 })
		c, ctx := clients[0], context.Background()
		do := func(args ...any) any {
			t.Helper()
			got, err := c.Do(ctx, args...).Result()
			if err != nil && err != redis.Nil {
				t.Fatalf("%v: %v", args, err)
			}
			return got
		}
		const n = 20_000
		long := strings.Repeat("x", 100)
		for i := 0; i < n; i += 1000 {
			for _, add := range []string{"SADD", "ZADD", "HSET", "RPUSH"} {
				args := []any{add, add}
				for j := i; j < i+1000; j++ {
					if add == "ZADD" {
						args = append(args, j%77)
					}
					if args = append(args, fmt.Sprint(j, long)); add == "HSET" {
						args = append(args, j)
					}
				}
				do(args...)
			}
		}
		for range 300 {
			do("XADD", "XADD", "*", "f", long)
		}
		do("XGROUP", "CREATE", "XADD", "group", "0")
		do("XREADGROUP", "GROUP", "group", "me", "COUNT", 20, "STREAMS", "XADD", ">")
		for _, kind := range []string{"SADD", "ZADD", "HSET", "RPUSH", "XADD"} {
			describe := func(key string) string {
				args := map[string][]any{
					"SADD": {"SORT", key, "ALPHA"}, "ZADD": {"ZRANGE", key, 0, -1, "WITHSCORES"},
					"HSET":  {"HGETALL", key},
					"RPUSH": {"LRANGE", key, 0, -1}, "XADD": {"XINFO", "STREAM", key, "FULL", "COUNT", 0},
				}[kind]
				return fmt.Sprint(do("OBJECT", "ENCODING", key), do("PEXPIRETIME", key), do(args...))
			}
			do("PEXPIREAT", kind, 99_999_999_999_999)
			want := describe(kind)
			do("SET", kind+":1", "in the way")
			do("COPY", kind, kind+":1", "REPLACE")
			do("COPY", kind, kind+":2")
			do("RENAME", kind+":2", kind+":3")
			do("COPY", kind, kind, "DB", 1)
			do("MOVE", kind+":1", 1)
			if got := do("EXISTS", kind+":2"); got != int64(0) {
				t.Errorf("%s: the source still exists after RENAME", kind)
			}
			do("SWAPDB", 0, 1)
			if got := describe(kind) == want && describe(kind+":1") == want; !got {
				t.Errorf("%d nodes: the %s value differs after being copied to another database", nodes, kind)
			}
			do("SWAPDB", 0, 1)
			if describe(kind+":3") != want || describe(kind) != want {
				t.Errorf("%d nodes: the %s value differs after COPY and RENAME", nodes, kind)
			}
		}
	}
}
