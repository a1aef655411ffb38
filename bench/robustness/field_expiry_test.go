package robustness

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// fillExpiringHashes stores small hashes and a large one, which takes several batches to transfer. Two thirds of their
// fields have an expiry that no test reaches.
func fillExpiringHashes(t *testing.T, addr string) {
	const script = `for i = 1, ARGV[1] do
		redis.call('HSET', KEYS[1], 'field'..i, i)
		if i % 3 > 0 then redis.call('HPEXPIREAT', KEYS[1], 4e12 + i % 100, 'FIELDS', 1, 'field'..i) end
	end`
	for i := range 40 {
		mustDoAt(t, addr, "EVAL", script, "1", fmt.Sprint("small", i), "9")
	}
	mustDoAt(t, addr, "EVAL", script, "1", "large", "9000")
}

// fieldWrites has every kind of write to the hashes of fillExpiringHashes. Some fields and keys expire at once.
const fieldWrites = "HEXPIRE small0 9000 FIELDS 2 field1 field3|HPEXPIRE small1 9000000 NX FIELDS 2 field1 field3|" +
	"HEXPIREAT small2 1 FIELDS 1 field1|HPERSIST small3 FIELDS 2 field1 none|HGETEX small4 PERSIST FIELDS 1 field1|" +
	"HGETEX small5 EX 9000 FIELDS 2 field3 none|HGETDEL small6 FIELDS 1 field1|HSETEX small7 FIELDS 1 field1 v|" +
	"HSETEX small8 KEEPTTL FIELDS 2 field1 v new v|HSETEX small9 FNX EX 9000 FIELDS 1 new v|" +
	"HSETEX small10 EX 0 FIELDS 1 field1 v|HINCRBYFLOAT small11 field1 0.5|HINCRBY small12 field1 1|" +
	"HSET small13 field1 v|HPEXPIRE small14 1 FIELDS 1 field3|HSETEX brief PX 1 FIELDS 1 a 1|RENAME small15 renamed|" +
	"COPY large copied|HPEXPIRE large 1 FIELDS 2 field1 field3|HINCRBYFLOAT large field2 0.5|" +
	"HPERSIST large FIELDS 1 field4"

// fieldsAt returns the value and expiry of every field of every key, all of which must be hashes.
func fieldsAt(t *testing.T, addr string) map[string]string {
	t.Helper()
	c, all := dial(t, addr), map[string]string{}
	defer c.Close()
	for _, key := range mustDoAt(t, addr, "KEYS", "*").Elems {
		name := string(key.Text)
		pairs, _ := c.Do(waitTimeout, "HGETALL", name) // After an error, the result differs from the expected one.
		query := []string{"HPEXPIRETIME", name, "FIELDS", strconv.Itoa(len(pairs.Elems) / 2)}
		for pair := range slices.Chunk(pairs.Elems, 2) {
			query = append(query, string(pair[0].Text))
		}
		expiries, _ := c.Do(waitTimeout, query...)
		for i, expiry := range expiries.Elems {
			all[name+" "+query[4+i]] = string(pairs.Elems[2*i+1].Text) + " " + string(expiry.Text)
		}
	}
	return all
}

// writeFields runs fieldWrites and returns the fields after those that expire at once are gone.
func writeFields(t *testing.T, addr string) map[string]string {
	t.Helper()
	runLines(t, addr, fieldWrites)
	eventuallySlow(t, "fields to expire", func() bool {
		return string(mustDoAt(t, addr, "HLEN", "large").Text) == "8998" &&
			string(mustDoAt(t, addr, "HLEN", "small14").Text) == "8" &&
			string(mustDoAt(t, addr, "EXISTS", "brief").Text) == "0"
	})
	return fieldsAt(t, addr)
}

func awaitFields(t *testing.T, desc, addr string, want map[string]string) {
	t.Helper()
	eventuallySlow(t, "equal fields "+desc, func() bool { return maps.Equal(fieldsAt(t, addr), want) })
}

// TestImportFieldExpiry moves expiring fields from Redis and Valkey to a node by every method.
func TestImportFieldExpiry(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, name := range []string{"Redis8.8", "Valkey9.1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, node := t.TempDir(), startNode(t).Addr
			source := migrationSources[name](t, append([]string{"--dir", dir}, immediateSync...)...).Addr
			fillExpiringHashes(t, source)
			want := fieldsAt(t, source)
			for _, key := range mustDoAt(t, source, "KEYS", "*").Elems {
				mustDoAt(t, node, "RESTORE", string(key.Text), "0",
					string(mustDoAt(t, source, "DUMP", string(key.Text)).Text))
			}
			awaitFields(t, "after RESTORE", node, want)
			runLines(t, node, "FLUSHALL")
			runLines(t, source, "SAVE")
			troupeImport(t, node, 0, "Imported", filepath.Join(dir, "dump.rdb"), "--yes")
			awaitFields(t, "after an RDB file", node, want)

			troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
			want = writeFields(t, source)
			awaitFields(t, "during a live import", node, want)
			troupeImport(t, node, 0, "are equal", "check")
			// This script changes an expiry without replicating the change.
			mustDoAt(t, source, "EVAL", "redis.set_repl(redis.REPL_NONE) "+
				"return redis.call('HPEXPIREAT', 'large', 5e12, 'FIELDS', 1, 'field5000')", "0")
			troupeImport(t, node, 1, "has a field with a different expiry", "check")
			troupeImport(t, node, 0, "accepts writes", "stop", "--yes")
		})
	}
}

// TestFieldExpirySurvives checks expiring fields after a split, a failover and a restart, and in a Redis server that
// loads the cluster's RDB file or DUMP payloads.
func TestFieldExpirySurvives(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 0, splitFlags...)
	first := c.nodes[0]
	fileVersion := func() string {
		first.mustDo("SAVE")
		file, err := os.ReadFile(filepath.Join(first.dir, "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		return string(file[:len("REDIS0010")])
	}
	runLines(t, first.addr(), "HSETEX persisted EX 9000 FIELDS 1 a 1|HPERSIST persisted FIELDS 1 a")
	if got := fileVersion(); got != "REDIS0010" {
		t.Errorf("without expiring fields, the file starts with %s", got)
	}
	fillExpiringHashes(t, first.addr())
	want := writeFields(t, first.addr())
	if got := fileVersion(); got != "REDIS0012" {
		t.Errorf("with expiring fields, the file starts with %s", got)
	}
	redis := target.StartRedis8(t, "--dir", first.dir).Addr
	awaitField(t, redis, "loading", "0")
	for _, key := range []string{"small0", "large", "persisted"} {
		awaitFields(t, "before RESTORE of "+key, redis, want)
		mustDoAt(t, redis, "RESTORE", key, "0", string(mustDoAt(t, first.addr(), "DUMP", key).Text), "REPLACE")
	}
	awaitFields(t, "after RESTORE", redis, want)

	c.splitBothWays(0)
	awaitFields(t, "after splits", first.addr(), want)
	c.awaitInSync(c.nodes...)
	c.nodes[2].kill()
	c.awaitState(first, c.nodes[2], "down")
	c.start(c.nodes[2])
	c.awaitAllShardsUp()
	awaitFields(t, "after a failover", first.addr(), want)
	for _, n := range c.nodes {
		n.kill()
	}
	c.start(c.nodes...)
	c.awaitAllShardsUp()
	awaitFields(t, "after a restart", first.addr(), want)
}

// TestDownstreamFieldExpiry checks that Redis 8.8 follows a cluster whose fields expire after one more full sync, and
// that Redis 7.0 refuses to follow it instead of diverging.
func TestDownstreamFieldExpiry(t *testing.T) {
	t.Parallel()
	// The node logs a warning for each link that it closes.
	node := target.Start(t, target.Options{}).Addr
	current, old := target.StartRedis8(t).Addr, startRedis(t)
	replicate(t, current, node)
	replicate(t, old.Addr, node)
	runLines(t, node, "HSETEX plain FIELDS 2 a 1 b 2|HGETDEL plain FIELDS 1 b|HINCRBYFLOAT plain a 0.5")
	awaitReply(t, old.Addr, "1.5", "HGET", "plain", "a")

	fillExpiringHashes(t, node)
	eventuallySlow(t, "the old server's error", func() bool {
		return strings.Contains(old.Log(), "Can't handle RDB format version 12")
	})
	mustDoAt(t, old.Addr, "REPLICAOF", "NO", "ONE")
	awaitReply(t, current, "9000", "HLEN", "large")
	id := infoField(t, current, "master_replid")
	awaitFields(t, "downstream", current, writeFields(t, node))
	awaitReply(t, current, "8998", "HLEN", "large") // Unlike HGETALL, HLEN counts the fields that a replica hides.
	if infoField(t, current, "master_replid") != id {
		t.Error("the downstream server needed another full sync")
	}
}
