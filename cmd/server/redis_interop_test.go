package server_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// randomValues returns commands that create a random value of each type.
func randomValues(r *rand.Rand) (all [][]any) {
	text := func() string {
		switch r.IntN(5) {
		case 0:
			return fmt.Sprint(r.Int64N(1<<r.IntN(62)) - 1<<r.IntN(40))
		case 1:
			return strings.Repeat(string(rune('a'+r.IntN(26))), r.IntN(300))
		case 2:
			b := make([]byte, r.IntN(70))
			for i := range b {
				b[i] = byte(r.IntN(256))
			}
			return string(b)
		}
		return fmt.Sprint("element ", r.IntN(1000))
	}
	all = [][]any{{"SET", "string", text()}, {"SET", "long", strings.Repeat(text()+" ", r.IntN(20000))}}
	add := func(key, command string, maxLen int, element func() []any) {
		args := []any{command, key}
		for range 1 + r.IntN(maxLen) {
			args = append(args, element()...)
		}
		all = append(all, args)
	}
	singleValue := func() []any { return []any{text()} }
	number := func() []any { return []any{r.IntN(1 << (1 + r.IntN(40)))} }
	pair := func() []any { return []any{text(), text()} }
	scored := func() []any { return []any{float64(r.IntN(1000)) / float64(1+r.IntN(8)), text()} }
	for _, maxLen := range []int{10, 700, 5000} {
		size := fmt.Sprint(maxLen)
		add("list of "+size, "RPUSH", maxLen, singleValue)
		add("set of "+size, "SADD", maxLen, singleValue)
		add("integers "+size, "SADD", maxLen, number)
		add("hash of "+size, "HSET", maxLen, pair)
		add("zset of "+size, "ZADD", maxLen, scored)
	}
	add("stream", "XADD", 40, pair)
	stream := &all[len(all)-1]
	*stream = append([]any{"XADD", "stream", fmt.Sprint(r.Uint64(), "-", r.Uint64())}, (*stream)[2:]...)
	return all
}

// startWithRedis starts a three-node cluster and a redis-server, and returns a client for each.
func startWithRedis(t *testing.T) (troupeClient, redisClient *redis.Client) {
	t.Helper()
	real := target.StartRedis8(t, "--enable-debug-command", "yes")
	_, clients := startStaticCluster(t, 3, 16, false)
	redisClient = redis.NewClient(&redis.Options{
		Addr: real.Addr, Protocol: 2, MaxRetries: -1, ReadTimeout: clusterTimeout,
	})
	t.Cleanup(func() { redisClient.Close() })
	return clients[0], redisClient
}

// TestDumpPayloadsAreCompatible verifies that Troupe and redis-server can restore each other's DUMP payloads, with the
// same values and encodings.
func TestDumpPayloadsAreCompatible(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	troupeClient, redisClient := startWithRedis(t)
	ctx := t.Context()
	restore := func(from *redis.Client, key string, to *redis.Client, newKey string) {
		t.Helper()
		payload, err := from.Dump(ctx, key).Result()
		if err != nil {
			t.Fatal(key, err)
		}
		if err := to.RestoreReplace(ctx, newKey, 0, payload).Err(); err != nil {
			t.Errorf("%s: %v\n%.300q", key, err, payload)
		}
	}
	for seed := range uint64(8) {
		for _, command := range randomValues(rand.New(rand.NewPCG(seed, 1))) {
			key := command[1].(string)
			for _, c := range []*redis.Client{troupeClient, redisClient} {
				if err := c.Do(ctx, "DEL", key).Err(); err != nil {
					t.Fatal(err)
				}
				if err := c.Do(ctx, command...).Err(); err != nil {
					t.Fatal(err)
				}
			}
			restore(troupeClient, key, redisClient, "ours")
			restore(redisClient, key, troupeClient, "theirs")
			restore(troupeClient, "theirs", redisClient, "back")
			digests, err := redisClient.Do(ctx, "DEBUG", "DIGEST-VALUE", key, "ours", "back").StringSlice()
			if err != nil || digests[0] != digests[1] || digests[0] != digests[2] {
				t.Errorf("seed %d, %s: the values differ: %v, %v", seed, key, digests, err)
			}
			restore(redisClient, key, redisClient, "own") // A value with duplicates in its command may become compact.
			want := redisClient.ObjectEncoding(ctx, "own").Val()
			if a, b := redisClient.ObjectEncoding(ctx, "ours").Val(),
				troupeClient.ObjectEncoding(ctx, "theirs").Val(); a != want ||
				b != want {
				t.Errorf("seed %d, %s: want encoding %s, got %s from Troupe's payload and %s from Redis's",
					seed, key, want, a, b)
			}
		}
	}
}

// TestMigrate moves keys to a redis-server and back, and verifies their values and TTLs.
func TestMigrate(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	troupeClient, redisClient := startWithRedis(t)
	ctx := t.Context()
	all := randomValues(rand.New(rand.NewPCG(7, 7)))
	keys := []any{}
	for _, command := range all {
		if err := troupeClient.Do(ctx, command...).Err(); err != nil {
			t.Fatal(err)
		}
		keys = append(keys, command[1])
	}
	troupeClient.PExpire(ctx, "string", time.Hour)
	move := func(from, to *redis.Client, options ...any) error {
		host, port, _ := net.SplitHostPort(to.Options().Addr)
		return from.Do(ctx, append(append([]any{"MIGRATE", host, port, "", 0, 5000}, options...),
			append([]any{"KEYS"}, keys...)...)...).Err()
	}
	count := func(c *redis.Client, want int) {
		t.Helper()
		if n := c.DBSize(ctx).Val(); n != int64(want) {
			t.Errorf("%d keys, want %d", n, want)
		}
	}
	if err := move(troupeClient, redisClient, "COPY"); err != nil {
		t.Fatal(err)
	}
	count(troupeClient, len(all))
	count(redisClient, len(all))
	if err := move(troupeClient, redisClient); err == nil ||
		!strings.Contains(err.Error(), "Target instance replied with error: BUSYKEY") {
		t.Error(err)
	}
	count(troupeClient, len(all))
	if err := move(troupeClient, redisClient, "AUTH", "secret", "REPLACE"); err == nil ||
		!strings.Contains(err.Error(), "Target instance replied with error") {
		t.Error(err)
	}
	count(troupeClient, len(all))
	if err := move(troupeClient, redisClient, "REPLACE"); err != nil {
		t.Error(err)
	}
	count(troupeClient, 0)
	before := redisClient.Do(ctx, append([]any{"DEBUG", "DIGEST-VALUE"}, keys...)...).String()
	if err := move(redisClient, troupeClient); err != nil {
		t.Fatal(err)
	}
	count(redisClient, 0)
	if ttl := troupeClient.PTTL(ctx, "string").Val(); ttl < 59*time.Minute || ttl > time.Hour {
		t.Errorf("TTL is %v, want about an hour", ttl)
	}
	if err := move(troupeClient, redisClient); err != nil {
		t.Fatal(err)
	}
	if after := redisClient.Do(ctx, append([]any{"DEBUG", "DIGEST-VALUE"}, keys...)...).String(); after != before {
		t.Errorf("the values have changed:\n%s\n%s", before, after)
	}
}

// TestMigrateBlocksOnlyItsKeys verifies that while the target is unresponsive, only commands on the migrating key wait.
func TestMigrateBlocksOnlyItsKeys(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 1, false)
	client, ctx := clients[0], t.Context()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client.MSet(ctx, "a", 1, "b", 2)
	host, port, _ := net.SplitHostPort(silent.Addr().String())
	moved := make(chan error)
	go func() { moved <- client.Do(ctx, "MIGRATE", host, port, "a", 0, 60000).Err() }()
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if got := client.Get(ctx, "b").Val(); got != "2" {
		t.Errorf("b is %q", got)
	}
	read := make(chan string)
	go func() { read <- client.Get(ctx, "a").Val() }()
	select {
	case got := <-read:
		t.Errorf("GET returned %q while the key was migrating", got)
	case <-time.After(20 * time.Millisecond):
	}
	conn.Close()
	if err := <-moved; err == nil || !strings.HasPrefix(err.Error(), "IOERR") {
		t.Error(err)
	}
	if got := <-read; got != "1" {
		t.Errorf("a is %q", got)
	}
}
