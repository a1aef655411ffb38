package robustness

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestRedisReplicationRandomSequences runs random commands with replication in both directions: a redis-server follows
// a three-node cluster, and a node follows a redis-server. Both followers must match their sources without a second
// full sync.
func TestRedisReplicationRandomSequences(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	var addrs []string
	for _, n := range startCluster(t, 3, withDebug...).nodes {
		addrs = append(addrs, n.addr())
	}
	args := slices.Concat(withDebug, immediateSync, []string{"--propagation-error-behavior", "panic"})
	source, downstream := target.StartRedis8(t, args...).Addr, target.StartRedis8(t, args...).Addr
	importing := startNode(t, withDebug...).Addr
	// A snapshot with a released entry has the newest RDB version. Otherwise XNACK would cause another full sync.
	runLines(t, addrs[0], "XADD x 1 f v|XGROUP CREATE x g 0|XNACK x g FAIL IDS 1 1 FORCE")
	replicate(t, downstream, addrs[0])
	replicate(t, importing, source)
	id := infoField(t, downstream, "master_replid")
	const defaultCount = 8
	sequences.TestWith(t, source, addrs, defaultCount, func(seq sequences.Sequence) (after func()) {
		for _, setting := range append([][2]string{{"hll-sparse-max-bytes", "3000"}}, seq.Setup...) {
			if setting[0] == "hll-sparse-max-bytes" { // this setting changes the bytes of a HyperLogLog
				mustDoAt(t, downstream, "CONFIG", "SET", setting[0], setting[1])
				mustDoAt(t, importing, "CONFIG", "SET", setting[0], setting[1])
			}
		}
		return func() {
			awaitEqual(t, fmt.Sprint("downstream, seed ", seq.Seed), downstream, addrs[0])
			awaitEqual(t, fmt.Sprint("import, seed ", seq.Seed), importing, source)
			troupeImport(t, importing, 0, "are equal", "check")
		}
	})
	if st := importStatus(t, importing); st.Syncs != 1 || infoField(t, downstream, "master_replid") != id {
		t.Errorf("a follower needed a second full sync; import status: %+v", st)
	}
}

// TestRedisReplicatesCluster has a redis-server follow a three-node cluster under load, through broken connections, a
// shard move and a failover. A partial transaction must never be visible on that server or in a file saved by redis-cli
// --rdb. The final data must match.
func TestRedisReplicatesCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3, withDebug...)
	first, replica := c.nodes[0], startRedis(t)
	fillLarge(t, first.addr())
	stops := []func() int64{startWriters(t, first.client(2), true), startWriters(t, c.nodes[1].client(2), true)}
	link := newFlakyProxy(t, first.addr())
	replicate(t, replica.Addr, link.addr)
	reader := dial(t, replica.Addr)
	auditUntil := func(line string, n int) {
		eventuallySlow(t, line, func() bool {
			checkBalances(t, reader)
			return strings.Count(replica.Log(), line) >= n
		})
	}
	link.meanBytes.Store(8_000)
	auditUntil("Successful partial resynchronization", 5)
	link.meanBytes.Store(0)

	dir := t.TempDir()
	if out, err := exec.Command("redis-cli", "-u", "redis://"+c.nodes[2].addr(), "--rdb",
		filepath.Join(dir, "dump.rdb")).CombinedOutput(); err != nil {
		t.Fatalf("redis-cli --rdb: %v\n%s", err, out)
	}
	loaded := startRedis(t, "--dir", dir).Addr
	awaitField(t, loaded, "loading", "0")
	checkBalances(t, dial(t, loaded))
	if string(mustDoAt(t, loaded, "SCARD", "{l}set").Text) != "17000" {
		t.Error("the RDB file is missing keys")
	}
	for _, line := range []string{"SUNIONSTORE a {l}set set0", "ZUNIONSTORE b 1 {l}zset", "SORT {l}list ALPHA STORE c",
		"RENAME {l}hash d", "FUNCTION FLUSH"} {
		first.mustDo(strings.Fields(line)...)
	}
	for _, stop := range stops {
		stop()
	}
	awaitEqual(t, "after broken connections", replica.Addr, first.addr())
	first.mustDo("DEL", "a", "b", "c", "d", "{l}set", "{l}zset", "{l}list", "{l}stream")

	stop := startWriters(t, first.client(2), true)
	const synced = "sync: Finished with success"
	view, to := first.mustStatus(), c.nodes[1]
	if view.Shards[0].Primary == memberOf(view, to.name).Number {
		to = first
	}
	first.mustDo("TROUPE", "MOVE", "0", to.name)
	auditUntil(synced, 2)
	c.await("all shards to be replicated", func() string {
		if len(first.mustStatus().Moves) > 0 || infoField(t, first.addr(), "troupe_replicas_in_sync") != "2" {
			return "not yet"
		}
		return ""
	})
	n := strings.Count(replica.Log(), synced)
	c.nodes[2].kill()
	auditUntil(synced, n+1)
	stop()
	awaitEqual(t, "after a failover", replica.Addr, first.addr())
}

// TestPropagationMatchesRedis checks that the replication stream contains the same commands as that of redis-server.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
func TestPropagationMatchesRedis(t *testing.T) {
	t.Parallel()
	const script = `SET a 1 GET|SET a 2 NX|SET b 1 EXAT 4000000000|SET b 2 KEEPTTL|GETEX b PERSIST|EXPIREAT b 4000000000 NX|EXPIREAT b 4000000000|EXPIRE b -1
		GETSET a 3|INCRBYFLOAT a 0.5|GETDEL a|HINCRBYFLOAT h f 1.5|MSET a 1 b 2 c 3|DEL a b|DEL a|SADD s x|SADD s x|SPOP s
		SADD s x y|SPOP s 2
		RPUSH l a b c d e|BRPOP l 0|LMOVE l l LEFT RIGHT|LMPOP 2 none l LEFT COUNT 9|ZADD z 1 a 2 b|BZPOPMIN z 0|ZMPOP 1 z MAX COUNT 3
		XADD x 1-* f v|XADD x MAXLEN ~ 1 2-1 f v|XGROUP CREATE x g 0|XREADGROUP GROUP g c NOACK STREAMS x >|PUBLISH news hello
		MULTI|GET c|INCR c|EXEC|MULTI|INCR a|FLUSHDB|SELECT 2|INCR b|SWAPDB 2 3|INCR a|EXEC
		EVAL redis.call('INCR','a')redis.call('INCR','b') 0|MOVE a 5
		MULTI|SELECT 4|INCR a|INCR b|EXEC|SET a 1 pxat 4000000000000|INCREX a|INCREX a EXAT 4000000001 ENX|INCREX a PERSIST|INCREX a EXAT 4000000001 ENX
		CONFIG SET lazyfree-lazy-expire yes|INCREX a PXAT 1|EXPIRE b -1|SET a 1|SET a 1 PXAT 1
		CONFIG SET lazyfree-lazy-server-del yes|SET a 1|SET a 1 PXAT 1|SADD s x|SPOP s 9|FLUSHALL|SET the end`
	streamOf := func(addr string) string {
		mustDoAt(t, addr, "CONFIG", "SET", "repl-ping-replica-period", "3600")
		socket, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		_ = socket.SetDeadline(time.Now().Add(waitTimeout))
		fmt.Fprint(socket, "SYNC\r\n")
		in, size := bufio.NewReader(socket), 0
		_, _ = in.ReadString('$')
		_, _ = fmt.Fscanln(in, &size)
		_, _ = in.Discard(size)
		c := dial(t, addr)
		for line := range strings.Lines(strings.ReplaceAll(script, "|", "\n")) {
			do(t, c, strings.Fields(line)...)
		}
		for text := ""; ; {
			switch line, err := in.ReadString('\n'); {
			case err != nil:
				t.Fatalf("%v after%s", err, text)
			case line == "end\r\n":
				return text
			case line[0] == '*':
				text += "\n"
			case line[0] != '$':
				text += strings.TrimSpace(line) + " "
			}
		}
	}
	// Troupe keeps two forms of Redis 7.0, which have the same effect. Servers before 8.0 lack HSETEX.
	const setID, createConsumer = "XGROUP SETID x g 2-1 ENTRIESREAD 2 \n", "XGROUP CREATECONSUMER x g c \n"
	older := strings.NewReplacer("HSETEX h KEEPTTL FIELDS 1", "HSET h", setID+createConsumer, createConsumer+setID)
	want := older.Replace(streamOf(target.StartRedis8(t, immediateSync...).Addr))
	if got := streamOf(startNode(t).Addr); got != want {
		t.Errorf("redis-server propagated:%s\nTroupe propagated:%s", want, got)
	}
}

// TestIdempotentIDsAreReplicated checks that idempotent IDs pass from a Redis server through a node, which imports
// them, to a downstream server, both in snapshots and as commands.
func TestIdempotentIDsAreReplicated(t *testing.T) {
	t.Parallel()
	args := slices.Concat(withDebug, immediateSync, []string{"--propagation-error-behavior", "panic"})
	source, downstream := target.StartRedis8(t, args...).Addr, target.StartRedis8(t, args...).Addr
	node := startNode(t, withDebug...).Addr
	add := func(addr, iid string) string {
		return string(mustDoAt(t, addr, "XADD", "s", "MAXLEN", "2", "IDMP", "p", iid, "*", "f", "v").Text)
	}
	runLines(t, source, "XADD s 1 f v|XCFGSET s IDMP-DURATION 5000")
	entries := map[string]string{"before": add(source, "before")}
	replicate(t, node, source)
	entries["during"] = add(source, "during")
	add(source, "before")
	awaitEqual(t, "import", node, source)
	mustDoAt(t, node, "REPLICAOF", "NO", "ONE")
	replicate(t, downstream, node)
	entries["after"] = add(node, "after")
	awaitEqual(t, "downstream", downstream, node)
	mustDoAt(t, downstream, "REPLICAOF", "NO", "ONE")
	for iid, want := range entries {
		for _, addr := range []string{node, downstream} {
			if got := add(addr, iid); got != want {
				t.Errorf("a repetition of %q at %s returned entry %s, want %s", iid, addr, got, want)
			}
		}
	}
}

// TestWaitCountsRedisReplica checks that WAIT counts a downstream server only after the server has received the write.
// It also checks that evictions are propagated.
func TestWaitCountsRedisReplica(t *testing.T) {
	t.Parallel()
	node, replica := startNode(t, withDebug...).Addr, startRedis(t).Addr
	replicate(t, replica, node)
	id := infoField(t, node, "master_replid")
	for i := range 10 {
		mustDoAt(t, node, "MSET", "a", strconv.Itoa(i), "b", "x")
		if n, got :=
			mustDoAt(t, node, "WAIT", "1", "0"), mustDoAt(t, replica, "GET", "a"); string(got.Text) != strconv.Itoa(i) {
			t.Fatalf("WAIT returned %s, but the downstream server has %s, want %d", n.Text, got.Text, i)
		}
	}
	mustDoAt(t, node, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1")
	eventuallySlow(t, "evictions", func() bool { return string(mustDoAt(t, replica, "DBSIZE").Text) == "0" })
	if current := infoField(t, replica, "master_replid"); current != id {
		t.Errorf("the downstream server has replication ID %s, want %s", current, id)
	}
}

// TestRedisCliAsReplica checks that redis-cli --replica, which requests no snapshot data, prints the changes.
func TestRedisCliAsReplica(t *testing.T) {
	t.Parallel()
	startRedis(t) // skips the test unless Redis, and therefore redis-cli, is installed
	n := startCluster(t, 1).nodes[0]
	file, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cli := exec.CommandContext(t.Context(), "redis-cli", "-u", "redis://"+n.addr(), "--replica")
	cli.Stdout, cli.Stderr = file, file
	if err := cli.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cli.Wait() }) // the test's context kills it
	eventuallySlow(t, "a change", func() bool {
		n.mustDo("SET", "k", "v")
		out, _ := os.ReadFile(file.Name())
		return strings.Contains(strings.ToLower(string(out)), `"set","k","v"`)
	})
}
