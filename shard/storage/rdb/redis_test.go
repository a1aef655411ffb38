package rdb_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// startRedis starts a redis-server that loads file, unless file is nil. It returns a client and the data directory.
func startRedis(t *testing.T, file []byte, options ...string) (c *redis.Client, dir string) {
	t.Helper()
	dir = t.TempDir()
	if file != nil {
		if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), file, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addr := redistest.Start(t, append([]string{"--dir", dir, "--enable-debug-command", "yes"}, options...)...)
	c = redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, DisableIdentity: true, MaxRetries: -1})
	t.Cleanup(func() { _ = c.Close() })
	return c, dir
}

// saveRedis runs SAVE on redis-server and returns the resulting file.
func saveRedis(t *testing.T, c *redis.Client, dir string) []byte {
	t.Helper()
	if err := c.Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// run sends the commands to redis-server in one pipeline.
func run(t *testing.T, c *redis.Client, cmds []seedCommand) {
	t.Helper()
	_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for _, cmd := range cmds {
			args := make([]any, len(cmd.args))
			for i, arg := range cmd.args {
				args[i] = arg
			}
			p.Do(t.Context(), "SELECT", cmd.db)
			p.Do(t.Context(), args...)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestRedisReadsTroupeFiles verifies that Redis loads a file written by Troupe and then saves the same data.
func TestRedisReadsTroupeFiles(t *testing.T) {
	slowtest.Skip(t)
	h := enginetest.New(t, shard.Commands())
	h.Now = time.Now().UnixMilli()
	fill(h)
	deliver(h)
	for _, e := range []*rdb.Encoder{{}, {NoCompression: true, Access: true}} {
		file := save(t, h.Engine.KS, e, 10000)
		c, dir := startRedis(t, file)
		keyspaces, _, err := load(saveRedis(t, c, dir), h.Now, h.Config)
		if err != nil {
			t.Fatal(err)
		}
		checkSameKeys(t, h.Engine.KS, keyspaces)
		if out, err := exec.Command("redis-check-rdb", filepath.Join(dir, "dump.rdb")).CombinedOutput(); err != nil {
			t.Errorf("redis-check-rdb: %v\n%s", err, out)
		}
	}
}

// TestTroupeReadsRedisFiles runs the same commands on Troupe and Redis, and verifies that loading Redis's file produces
// the same keys as Troupe has.
func TestTroupeReadsRedisFiles(t *testing.T) {
	slowtest.Skip(t)
	for _, options := range [][]string{
		{"--rdbcompression", "no"}, {"--maxmemory-policy", "allkeys-lfu"}, {"--maxmemory-policy", "allkeys-lru"},
	} {
		c, dir := startRedis(t, nil, options...)
		h := enginetest.New(t, shard.Commands())
		h.Now = time.Now().UnixMilli()
		fill(h)
		run(t, c, seedCommands(h.Now))
		keyspaces, s, err := load(saveRedis(t, c, dir), h.Now, h.Config)
		if err != nil {
			t.Fatal(err)
		}
		if s.Properties["redis-bits"] != "64" {
			t.Errorf("unexpected summary: %+v", s)
		}
		checkSameKeys(t, h.Engine.KS, keyspaces)
	}
}
