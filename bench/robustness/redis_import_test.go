package robustness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

// troupeImport runs `troupe import` against a node. It checks the exit code and that the output contains wantText.
func troupeImport(t *testing.T, addr string, code int, wantText string, args ...string) (text string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	p := launch(t, nil, slices.Concat([]string{"import"}, args, []string{"--host", host, "--port", port})...)
	select {
	case <-p.done:
	case <-time.After(syncTimeout):
	}
	got := p.exitCode(t)
	if text = p.stdout.String() + p.stderr.String(); got != code ||
		!strings.Contains(strings.Join(strings.Fields(text), " "), wantText) {
		t.Fatalf("troupe import %v exited with %d, want %d and %q:\n%s", args, got, code, wantText, text)
	}
	return text
}

func importStatus(t *testing.T, addr string) (st upstream.Status) {
	t.Helper()
	if err := json.Unmarshal(mustDoAt(t, addr, "TROUPE", "IMPORT", "STATUS").Text, &st); err != nil {
		t.Fatal(err)
	}
	return st
}

// awaitSync waits until an import is following its source and has completed at least the given number of full syncs.
func awaitSync(t *testing.T, addr string, syncs int) {
	t.Helper()
	eventuallySlow(t, "the import to follow its source", func() bool {
		st := importStatus(t, addr)
		return st.Phase == phases.Following && st.Syncs >= syncs
	})
}

func expectReply(t *testing.T, addr, want string, args ...string) {
	t.Helper()
	if got := do(t, dial(t, addr), args...); !strings.Contains(got, want) {
		t.Errorf("%q: got %s, want %s", args, got, want)
	}
}

// TestImport follows the documented migration procedure, under load and over an unreliable connection. No acknowledged
// write may be lost or applied twice.
func TestImport(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	nodes := startCluster(t, 3, withDebug...).nodes
	first, other := nodes[0].addr(), nodes[1].addr()
	source := startRedis(t, "--repl-backlog-size", "64mb", "--user", "mover", "on", ">secret", "~*", "+@all").Addr
	fillLarge(t, source)
	stop := startWriters(t, redis.NewClient(&redis.Options{Addr: source, MaxRetries: -1, ReadTimeout: waitTimeout}),
		true)
	link := newFlakyProxy(t, source)
	from := "redis://mover:secret@" + link.addr
	mustDoAt(t, first, "SET", "old", "1")
	blocked := dial(t, other)
	_ = blocked.SendRaw([]byte("BLPOP list1 0\r\n"))
	troupeImport(t, first, 1, "WRONGPASS", "redis://mover:wrong@"+source)
	troupeImport(t, first, 1, "--yes", from)
	troupeImport(t, first, 0, "replicates every change", from, "--yes")
	if v, err := blocked.Read(waitTimeout); v.Kind != client.Error {
		t.Errorf("a blocked client got %s %v, want an error", v.Format(), err)
	}
	for _, key := range accounts {
		expectReply(t, other, "READONLY", "SET", key, "1")
		expectReply(t, other, "READONLY", "EVAL", "redis.call('DEL', KEYS[1])", "1", key)
	}
	expectReply(t, other, "connected", "ROLE")

	link.meanBytes.Store(8_000)
	reader := dial(t, other)
	eventuallySlow(t, "the import to resume repeatedly", func() bool {
		checkBalances(t, reader)
		return importStatus(t, other).Resumes >= 10
	})
	link.meanBytes.Store(0)
	writer := dial(t, source)
	do(t, writer, "SET", "mended", "1")
	eventuallySlow(t, "a stable connection", func() bool {
		return strings.Contains(do(t, writer, "WAIT", "1", "500"), "1")
	})
	awaitSync(t, other, 1)
	troupeImport(t, other, 0, "are equal", "check")
	troupeImport(t, first, 0, "Writes were paused", "switch")
	expectReply(t, source, "NOREPLICAS", "SET", "late", "1")
	if want, got := stop(), mustDoAt(t, other, "GET", "counter"); string(got.Text) != fmt.Sprint(want) {
		t.Errorf("the source acknowledged %d increments, but the counter is %s", want, got.Text)
	}
	awaitEqual(t, "after the switch", other, source)
	for _, n := range nodes {
		n.mustDo("INCR", "counter")
	}
}

// TestImportDetectsDivergence checks that `troupe import check` finds every kind of difference, that a lost replication
// stream triggers a full sync, and that a failed command stops the import.
func TestImportDetectsDivergence(t *testing.T) {
	t.Parallel()
	node := target.Start(t, target.Options{Args: withDebug}).Addr
	source := startRedis(t, "--repl-diskless-sync", "no").Addr
	run := func(addr, lines string) {
		for line := range strings.SplitSeq(lines, "|") {
			mustDoAt(t, addr, strings.Fields(line)...)
		}
	}
	run(source, "MSET gone 1 text 1 time 1|RPUSH l a b|SADD s 1|ZADD z 1 a|HSET h a 1|XADD x 1 a 1|PFADD p a")
	replicate(t, node, source)
	run(node, "CONFIG SET replica-read-only no|DEL gone|SET text 2|EXPIRE time 900|RPOPLPUSH l l|SADD s 2|ZADD z 2 "+
		"a|HSET h a 2|"+
		"XGROUP CREATE x g 0|PFADD p b|SET more 1")
	awaitSync(t, node, 1)
	troupeImport(t, node, 1, "10 keys in 10 slots differ", "check")
	troupeImport(t, node, 1, "import again", "switch")

	run(source, "DEBUG CHANGE-REPL-ID|CLIENT KILL TYPE replica")
	awaitSync(t, node, 2)
	awaitEqual(t, "after a second snapshot", node, source)

	run(node, "SET l text")
	run(source, "RPUSH l c")
	eventuallySlow(t, "the import to fail", func() bool { return importStatus(t, node).Phase == phases.Failed })
	troupeImport(t, node, 1, `"RPUSH l" failed on this cluster: WRONGTYPE`, "status")
	troupeImport(t, node, 1, "is not currently following", "switch")
	awaitField(t, node, "master_link_status", "down")
	troupeImport(t, node, 0, "accepts writes", "stop", "--yes")
	expectReply(t, node, "master", "ROLE")
}

func TestImportCheckNamesKeyThatExceedsReplyLimit(t *testing.T) {
	t.Parallel()
	source, node := startRedis(t).Addr, target.Start(t, target.Options{}).Addr
	large := strings.Repeat("v", 1<<20)
	mustDoAt(t, source, "HSET", "documents", "a", large, "b", large, "c", large, "d", large)
	mustDoAt(t, node, "CONFIG", "SET", "proto-max-reply-len", "1mb")
	troupeImport(t, node, 0, "", "redis://"+source, "--yes")
	troupeImport(t, node, 1, `"documents" are too large`, "check")
	mustDoAt(t, node, "CONFIG", "SET", "proto-max-reply-len", "2gb")
	troupeImport(t, node, 0, "", "check")
}

// TestImportingNodeDies kills the node that is running an import and checks that the other nodes report the link as
// down. The import is then stopped, and must not resume when the node restarts with its old settings.
func TestImportingNodeDies(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	source, other, victim := startRedis(t).Addr, c.nodes[0].addr(), c.nodes[2]
	mustDoAt(t, source, "SET", "k", "1")
	replicate(t, victim.addr(), source)
	awaitField(t, other, "master_link_status", "up")
	awaitField(t, other, "troupe_replicas_in_sync", "2")
	victim.kill()
	awaitField(t, other, "master_link_status", "down")
	troupeImport(t, other, 1, "is stalled", "status")
	troupeImport(t, other, 0, "accepts writes", "stop", "--yes")
	writer := dial(t, other)
	eventuallySlow(t, "a write", func() bool { return strings.Contains(do(t, writer, "SET", "k", "2"), "OK") })
	c.start(victim)
	c.awaitBalanced(c.nodes...)
	expectReply(t, victim.addr(), "master", "ROLE")
	expectReply(t, other, `"2"`, "GET", "k")
	// The catalog on the victim's disk still shows the import, which must not be announced again.
	if log := victim.stderr.String(); strings.Contains(log, `msg="import `) ||
		strings.Contains(log, "replacing all data") {
		t.Errorf("the restarted node announced an import that had ended:\n%s", log)
	}
}

// TestImportRedisCluster imports from three masters under load, while a slot migrates between them.
func TestImportRedisCluster(t *testing.T) {
	t.Parallel()
	var masters, ids []string
	for i := range 3 {
		addr := startRedis(t, "--cluster-enabled", "yes").Addr
		mustDoAt(t, addr, "CLUSTER", "SET-CONFIG-EPOCH", fmt.Sprint(i+1))
		mustDoAt(t, addr, "CLUSTER", "ADDSLOTSRANGE", fmt.Sprint(i*slot.Count/3), fmt.Sprint((i+1)*slot.Count/3-1))
		mustDoAt(t, addr, "FUNCTION", "LOAD", library)
		host, port, _ := net.SplitHostPort(addr)
		for _, earlier := range masters {
			mustDoAt(t, earlier, "CLUSTER", "MEET", host, port,
				string(mustDoAt(t, addr, "CONFIG", "GET", "cluster-port").Elems[1].Text))
		}
		masters, ids = append(masters, addr), append(ids, string(mustDoAt(t, addr, "CLUSTER", "MYID").Text))
	}
	node := startNode(t, withDebug...).Addr
	for _, addr := range masters {
		c := dial(t, addr)
		eventuallySlow(t, "the Redis Cluster to be ready", func() bool {
			v, _ := c.Do(waitTimeout, "CLUSTER", "INFO")
			return bytes.Contains(v.Text, []byte("cluster_state:ok"))
		})
	}
	stop := startWriters(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: masters, ReadTimeout: waitTimeout}),
		false)
	const key, keySlot = "b", "3300" // served by the first master
	mustDoAt(t, masters[0], "SET", key, "moves")
	troupeImport(t, node, 0, "with 3 masters", "redis://"+masters[1])
	mustDoAt(t, masters[2], "CLIENT", "KILL", "TYPE", "replica")
	eventuallySlow(t, "the import to resume", func() bool { return importStatus(t, node).Resumes > 0 })

	host, port, _ := net.SplitHostPort(masters[2])
	mustDoAt(t, masters[2], "CLUSTER", "SETSLOT", keySlot, "IMPORTING", ids[0])
	mustDoAt(t, masters[0], "CLUSTER", "SETSLOT", keySlot, "MIGRATING", ids[2])
	mustDoAt(t, masters[0], "MIGRATE", host, port, key, "0", "30000")
	for _, addr := range slices.Backward(masters) {
		mustDoAt(t, addr, "CLUSTER", "SETSLOT", keySlot, "NODE", ids[2])
	}
	awaitSync(t, node, 2)
	troupeImport(t, node, 0, "are equal", "check")
	troupeImport(t, node, 0, "Writes were paused", "switch")
	stop()
	awaitEqual(t, "after the switch", node, masters...)
}

func TestImportFiles(t *testing.T) {
	t.Parallel()
	dir, node := t.TempDir(), target.Start(t, target.Options{Args: withDebug}).Addr
	source := startRedis(t, "--dir", dir).Addr
	mustDoAt(t, source, "FUNCTION", "LOAD", library)
	mustDoAt(t, source, "XGROUP", "CREATE", "empty", "g", "0", "MKSTREAM")
	stop := startWriters(t, redis.NewClient(&redis.Options{Addr: source, DB: 3, ReadTimeout: waitTimeout}), true)
	stop()
	mustDoAt(t, source, "SAVE")
	file := filepath.Join(dir, "dump.rdb")
	troupeImport(t, node, 0, "Imported", file, "--yes")
	awaitEqual(t, "an RDB file", node, source)

	intact, _ := os.ReadFile(file)
	troupeImport(t, node, 1, "not an RDB file", file, writeTempFile(t, "other", []byte("hello")), "--yes")
	// The next file must not complete a truncated one.
	troupeImport(t, node, 1, "ends too early; the cluster's data is unchanged",
		writeTempFile(t, "cut.rdb", intact[:len(intact)-20]), file, "--yes")
	awaitEqual(t, "after the refusals", node, source)
}
