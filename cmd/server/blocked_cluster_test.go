package server_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
)

// A client blocked on keys that span several nodes keeps waiting when some of them get another type. Once its last key
// becomes ready, the command runs again and fails, as in Redis.
func TestBlockedClientsSeeWrongTypeKeysWhenWoken(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	ctx := t.Context()
	for name, wait := range map[string]func(ctx context.Context, c *redis.Client, keys ...string) (string, error){
		"BLPOP": func(ctx context.Context, c *redis.Client, keys ...string) (string, error) {
			v, err := c.BLPop(ctx, 20*time.Second, keys...).Result()
			return fmt.Sprint(v), err
		},
		"BLMPOP": func(ctx context.Context, c *redis.Client, keys ...string) (string, error) {
			key, v, err := c.BLMPop(ctx, 20*time.Second, "left", 1, keys...).Result()
			return fmt.Sprint(append([]string{key}, v...)), err
		},
		"BZPOPMIN": func(ctx context.Context, c *redis.Client, keys ...string) (string, error) {
			v, err := c.BZPopMin(ctx, 20*time.Second, keys...).Result()
			if err != nil {
				return "", err
			}
			return fmt.Sprint([]string{v.Key, v.Member.(string)}), err
		},
		"XREAD": func(ctx context.Context, c *redis.Client, keys ...string) (string, error) {
			v, err := c.XRead(ctx,
				&redis.XReadArgs{Streams: append(keys, "$", "$", "$", "$"), Block: 20 * time.Second}).Result()
			if err != nil {
				return "", err
			}
			return fmt.Sprint([]any{v[0].Stream, v[0].Messages[0].Values["f"]}), err
		},
	} {
		for round := range 5 {
			var keys []string
			for i := range 4 {
				keys = append(keys, fmt.Sprint(name, round, "-", i))
			}
			got := make(chan string)
			go func() {
				v, err := wait(ctx, clients[round%3], keys...)
				got <- fmt.Sprint(v, " ", err)
			}()
			for n := 0; n == 0; time.Sleep(time.Millisecond) {
				n = int(infoInt(t, clients[round%3], "blocked_clients"))
			}
			ready := keys[3]
			if _, err := clients[1].TxPipelined(ctx, func(p redis.Pipeliner) error {
				for _, key := range keys[:3] {
					p.Set(ctx, key, "text", 0)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			if n := infoInt(t, clients[round%3], "blocked_clients"); n != 1 {
				t.Errorf("%s: %d clients are blocked before a key is ready, want 1", name, n)
			}
			switch name {
			case "BZPOPMIN":
				clients[2].ZAdd(ctx, ready, redis.Z{Score: 1, Member: "x"})
			case "XREAD":
				clients[2].XAdd(ctx, &redis.XAddArgs{Stream: ready, Values: []string{"f", "x"}})
			default:
				clients[2].RPush(ctx, ready, "x")
			}
			if v := <-got; !strings.Contains(v, "WRONGTYPE") || clients[0].Exists(ctx, ready).Val() != 1 {
				t.Errorf("%s: got %s, want WRONGTYPE and an unchanged key", name, v)
			}
		}
	}
}

// Consumers of one group block on all nodes, for streams spread across all nodes. Each entry must be delivered exactly
// once, and all consumers must get an error when the group is destroyed.
func TestBlockedConsumersOnAllNodes(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	ctx := t.Context()
	const entries, consumers = 300, 6
	var streams []string
	for i := range 5 {
		streams = append(streams, fmt.Sprint("stream ", i))
		if err := clients[i%3].XGroupCreateMkStream(ctx, streams[i], "group", "$").Err(); err != nil {
			t.Fatal(err)
		}
	}
	got, ended := make(chan string, entries), make(chan string, consumers)
	for i := range consumers {
		go func() {
			c := clients[i%3]
			for {
				read, err := c.XReadGroup(ctx, &redis.XReadGroupArgs{
					Group: "group", Consumer: fmt.Sprint("consumer ", i), Count: 2, Block: 20 * time.Second,
					Streams: append(append([]string(nil), streams...), ">", ">", ">", ">", ">"),
				}).Result()
				if err != nil {
					ended <- err.Error()
					return
				}
				for _, s := range read {
					for _, m := range s.Messages {
						got <- m.Values["n"].(string)
						if n, err := c.XAck(ctx, s.Stream, "group", m.ID).Result(); n != 1 {
							t.Errorf("XACK acknowledged %d entries, want 1 (error %v)", n, err)
						}
					}
				}
			}
		}()
	}
	deliveries := map[string]int{}
	for i := range entries {
		if err := clients[i%3].XAdd(ctx,
			&redis.XAddArgs{Stream: streams[i%5], Values: []any{"n", i}}).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for range entries {
		select {
		case n := <-got:
			deliveries[n]++
		case reason := <-ended:
			t.Fatal(reason)
		}
	}
	if len(deliveries) != entries {
		t.Errorf("got %d distinct entries, want %d", len(deliveries), entries)
	}
	for blocked := int64(0); blocked < consumers; time.Sleep(time.Millisecond) {
		blocked = 0
		for _, c := range clients {
			blocked += int64(infoInt(t, c, "blocked_clients"))
		}
	}
	if err := clients[0].XGroupDestroy(ctx, streams[3], "group").Err(); err != nil {
		t.Fatal(err)
	}
	for range consumers {
		want := "NOGROUP No such key '" + streams[3] + "' or consumer group 'group' in XREADGROUP with GROUP option"
		if reason := <-ended; reason != want {
			t.Errorf("got %s, want %s", reason, want)
		}
	}
}

// A consumer that is blocked with CLAIM gets an entry once it has been idle for long enough, and at once if it is
// released by XNACK, whichever nodes hold the streams and serve the clients.
func TestBlockedClaimOnAllNodes(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	for round := range 12 {
		claimer, other := clients[round%3], clients[(round+1)%3]
		quiet, busy := fmt.Sprint("quiet", round), fmt.Sprint("busy", round)
		expect(t, other, "OK", "XGROUP", "CREATE", quiet, "g", "$", "MKSTREAM")
		expect(t, other, "OK", "XGROUP", "CREATE", busy, "g", "$", "MKSTREAM")
		expect(t, other, "1-0", "XADD", busy, "1", "f", "v")
		resultOf(t, other, "XREADGROUP", "GROUP", "g", "first", "STREAMS", busy, ">")
		released, minIdle, streams := round%2 == 0, 50, []any{busy, ">"}
		if released {
			minIdle = 3_600_000
		}
		if round%4 >= 2 {
			streams = []any{quiet, busy, ">", ">"}
		}
		got := make(chan string, 1)
		go func() {
			args := []any{"XREADGROUP", "GROUP", "g", "second", "BLOCK", 0, "CLAIM", minIdle, "STREAMS"}
			got <- fmt.Sprint(claimer.Do(t.Context(), append(args, streams...)...).Result())
		}()
		if released {
			for infoInt(t, claimer, "blocked_clients") == 0 {
				time.Sleep(time.Millisecond)
			}
			resultOf(t, other, "XNACK", busy, "g", "FAIL", "IDS", 1, "1-0")
		}
		if v := <-got; !strings.Contains(v, busy) || !strings.Contains(v, "1-0 [f v]") {
			t.Errorf("round %d: got %s, want the entry of %s", round, v, busy)
		}
		if pending := other.XPending(t.Context(), busy, "g").Val(); pending.Consumers["second"] != 1 {
			t.Errorf("round %d: the pending entries belong to %v, want second", round, pending.Consumers)
		}
	}
}

// When a transaction pushes to two keys in one shard, clients blocked on both keys drain the first key before any
// client is served from the second. This holds whichever node the clients are connected to.
func TestBlockedOnTwoKeysOfAShard(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	ctx := t.Context()
	for round := range 12 {
		first, second := fmt.Sprintf("a{%d}", round), fmt.Sprintf("b{%d}", round)
		client, got := clients[round%3], [4]chan string{}
		for i := range got {
			got[i] = make(chan string, 1)
			go func() {
				key, v, err := client.BLMPop(ctx, 20*time.Second, []string{"left", "right"}[i%2],
					[]int64{1, 10, 10, 1}[i],
					first, second).Result()
				got[i] <- fmt.Sprint(key[:min(len(key), 1)], v, err)
			}()
			for infoInt(t, client, "blocked_clients") != int64(i+1) {
				time.Sleep(time.Millisecond)
			}
		}
		if _, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.LPush(ctx, first, "a", "b", "c", "d", "e")
			p.LPush(ctx, second, 1, 2, 3, 4, 5)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		for i, want := range []string{"a[e] <nil>", "a[a b c d] <nil>", "b[5 4 3 2 1] <nil>", "b[x] <nil>"} {
			if i == 3 {
				client.LPush(ctx, second, "x")
			}
			if v := <-got[i]; v != want {
				t.Fatalf("round %d: client %d got %s, want %s", round, i, v, want)
			}
		}
	}
}

// A client lists its queues in priority order. If a transaction pushes to all of them, the client is served from the
// first queue, no matter which node wakes it.
func TestBlockedClientsRespectKeyOrder(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	ctx := t.Context()
	for round := range 24 {
		keys := []string{fmt.Sprint("high", round), fmt.Sprint("usual", round), fmt.Sprint("low", round)}
		client, got := clients[round%3], make(chan []string)
		go func() { got <- client.BLPop(ctx, 20*time.Second, keys...).Val() }()
		for infoInt(t, client, "blocked_clients") == 0 {
			time.Sleep(time.Millisecond)
		}
		if _, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			for _, key := range keys {
				p.LPush(ctx, key, "job")
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		if v := <-got; len(v) == 0 || v[0] != keys[0] {
			t.Errorf("got %q, want an element of %s", v, keys[0])
		}
	}
}
