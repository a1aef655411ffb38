package robustness

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// runLines sends a "|"-separated list of commands to addr.
func runLines(t *testing.T, addr, lines string) {
	t.Helper()
	for line := range strings.SplitSeq(lines, "|") {
		mustDoAt(t, addr, strings.Fields(line)...)
	}
}

// startNodeWithData starts a node with some keys and a function library. It returns the node's address and a function
// that checks that the data is intact and that the node accepts writes.
func startNodeWithData(t *testing.T) (node string, unchanged func()) {
	node = target.Start(t, target.Options{Args: withDebug}).Addr
	runLines(t, node, "SET old 1 EX 90000|RPUSH list a b|FT.CREATE idx SCHEMA n NUMERIC")
	mustDoAt(t, node, "FUNCTION", "LOAD", library)
	before := fmt.Sprint(contents(t, node))
	return node, func() {
		t.Helper()
		expectReply(t, node, "idx", "FT._LIST")
		if after := fmt.Sprint(contents(t, node)); after != before {
			t.Errorf("the node's data changed from\n%s\nto\n%s", before, after)
		}
		mustDoAt(t, node, "SET", "old", "1", "KEEPTTL")
	}
}

// TestImportKeepsScoresAcrossEncodings checks that scores survive a change of encoding, and that troupe import check
// detects values that were modified afterwards.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
func TestImportKeepsScoresAcrossEncodings(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t, "--zset-max-listpack-entries", "512").Addr
	mustDoAt(t, source, "EVAL", `for i = 1, 600 do
		if i <= 200 then redis.call('ZADD', 'board', i, 'm'..i) end
		redis.call('ZADD', 'z', i, 'm'..i) redis.call('RPUSH', 'l', i) redis.call('HSET', 'h', i, i) redis.call('SADD', 's', i)
		redis.call('XADD', 'x', i, 'a', i) redis.call('XADD', 'p', i, 'a', i)
	end`, "0")
	runLines(t, source, "SETRANGE text 200000 a|XGROUP CREATE p g 0|XREADGROUP GROUP g a STREAMS p >")
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	expectReply(t, node, `"129"`, "ZSCORE", "board", "m129")
	troupeImport(t, node, 0, "All 8 keys are equal", "check")
	// Each change keeps the value's size and lies beyond the first page that the check compares.
	runLines(t, node, "CONFIG SET replica-read-only no|ZADD board 128 m129|ZADD z 599.5 m600|LSET l -1 x|HSET h 600 x|"+
		"SREM s 600|SADD s 601|SETRANGE text 200000 b|XCLAIM p g b 0 600|DEL x")
	mustDoAt(t, node, "EVAL", "for i = 1, 600 do redis.call('XADD', KEYS[1], i, 'a', math.min(i, 599)) end", "1", "x")
	troupeImport(t, node, 1, "8 keys in 8 slots differ", "check")
	troupeImport(t, node, 1, "ZREMRANGEBYLEX", "check")
}

// TestFailedImportKeepsData checks that the node's existing data survives if an import fails while it is reading or
// loading its source.
func TestFailedImportKeepsData(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	dir := t.TempDir()
	source := startRedis(t, "--dir", dir, "--databases", "20").Addr
	runLines(t, source, "DEBUG POPULATE 3000 key 1000|SAVE")
	file := filepath.Join(dir, "dump.rdb")
	intact, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	troupeImport(t, node, 1, "are distinct", file, file, "--yes") // This fails only after the keys have been loaded.
	unchanged()
	for wantText, content := range map[string][]byte{
		"ends too early":     intact[:len(intact)/2],
		"checksum":           bytes.Replace(intact, []byte("key:2999"), []byte("key:299x"), 1),
		"after its checksum": bytes.Repeat(intact, 2),
		"not an RDB file":    nil,
	} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		troupeImport(t, node, 1, wantText, file, "--yes")
		unchanged()
	}

	runLines(t, node, "CONFIG SET maxmemory 2mb")
	troupeImport(t, node, 1, "does not fit within maxmemory", "redis://"+source, "--yes")
	runLines(t, node, "CONFIG SET maxmemory 0")
	unchanged()

	// If a second full sync fails, the data from the first sync remains.
	troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
	runLines(t, node, "CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru") // A switch would evict the imported keys.
	troupeImport(t, node, 1, "has reached maxmemory", "switch")
	runLines(t, node, "CONFIG SET maxmemory 0")
	if _, err := pipeline(dial(t, source), []string{"MULTI"}, []string{"DEBUG", "CHANGE-REPL-ID"},
		[]string{"CLIENT", "KILL", "TYPE", "replica"}, []string{"SELECT", "19"}, []string{"SET", "k", "1"},
		[]string{"EXEC"}); err != nil {
		t.Fatal(err)
	}
	eventuallySlow(t, "the import to fail", func() bool { return importStatus(t, node).Phase == phases.Failed })
	troupeImport(t, node, 1, "database 19", "status")
	expectReply(t, node, "3000", "DBSIZE")
}

// TestImportNamesUnsupportedData checks that the error for an unsupported value names the key and the reason, and that
// the existing data survives.
func TestImportNamesUnsupportedData(t *testing.T) {
	t.Parallel()
	source := target.StartRedis8(t, "--repl-diskless-sync-delay", "0", "--repl-diskless-sync", "no", "--hz", "100").Addr
	node, unchanged := startNodeWithData(t)
	// Redis restores this vector set, although it has no elements.
	const emptySet = "\x07\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00\x02\x01\x02\x00\x02\x00\x02\x00\x00"
	mustDoAt(t, source, "SET", "plain", "1")
	mustDoAt(t, source, "RESTORE", "k", "0", string(rdb.AppendFooter([]byte(emptySet))))
	troupeImport(t, node, 1, `key "k" of database 0: a vector set is empty`, "redis://"+source, "--yes")
	unchanged()
}

// startSentinel starts a Sentinel that monitors master under the name "m". The lines in extra are appended to its
// configuration.
func startSentinel(t *testing.T, master, extra string) string {
	host, port, _ := net.SplitHostPort(master)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nsentinel monitor m %s %s 1\n%s", host, port, extra),
		0o600); err != nil {
		t.Fatal(err)
	}
	addr := target.StartRedis(t, file, "--sentinel").Addr
	runLines(t, addr, "SENTINEL DEBUG INFO-PERIOD 100 PUBLISH-PERIOD 100")
	return addr
}

// TestSwitchDoesNotPauseAMonitoredSource covers a source that can only be paused. Its Sentinel would take it for
// failed, and would promote a replica that accepts writes.
func TestSwitchDoesNotPauseAMonitoredSource(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t, "--rename-command", "CONFIG", "").Addr
	sentinel := startSentinel(t, source, "")
	eventuallySlow(t, "Sentinel to connect", func() bool {
		return strings.Contains(string(mustDoAt(t, source, "CLIENT", "LIST", "TYPE", "pubsub").Text), "sentinel-")
	})
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	troupeImport(t, node, 1, "stop the Sentinels", "switch")
	mustDoAt(t, source, "SET", "k", "v")

	mustDoAt(t, sentinel, "SENTINEL", "REMOVE", "m")
	eventuallySlow(t, "Sentinel to disconnect", func() bool {
		return len(mustDoAt(t, source, "CLIENT", "LIST", "TYPE", "pubsub").Text) == 0
	})
	troupeImport(t, node, 0, "CLIENT UNPAUSE", "switch")
	expectReply(t, node, `"v"`, "GET", "k")
}

func TestSentinelCannotReconfigureTheCluster(t *testing.T) {
	t.Parallel()
	console := fmt.Sprint(freePorts(t, 1)[0])
	server, source := startNode(t, "--console-port", console), startRedis(t).Addr
	node := server.Addr
	host, port, _ := net.SplitHostPort(node)
	sentinel := startSentinel(t, source, "")
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	eventuallySlow(t, "Sentinel to list the replica", func() bool {
		return len(mustDoAt(t, sentinel, "SENTINEL", "REPLICAS", "m").Elems) > 0
	})
	if found := namedFields(mustDoAt(t, sentinel, "SENTINEL", "REPLICAS", "m").Elems[0]); string(found["port"].Text) ==
		port {
		t.Error("Sentinel discovered the node")
	}
	expectReply(t, sentinel, "NOGOODSLAVE", "SENTINEL", "FAILOVER", "m")
	troupeImport(t, node, 0, "Writes were paused", "switch")
	mustDoAt(t, node, "SET", "new", "1")

	// This Sentinel already knows the node's address, as it would if a Redis replica had run there before.
	bystander := dial(t, node)
	do(t, bystander, "PING")
	startSentinel(t, source, fmt.Sprintf("sentinel known-replica m %s %s\n", host, port))
	eventuallySlow(t, "Sentinel to send REPLICAOF", func() bool {
		return strings.Contains(server.Log(), "refused REPLICAOF from Sentinel") ||
			infoField(t, node, "role") != "master"
	})
	eventuallySlow(t, "Sentinel to send CLIENT KILL", func() bool {
		return infoField(t, node, "cmdstat_client|kill") != ""
	})
	if got := do(t, bystander, "INCR", "new"); !strings.Contains(got, "2") {
		t.Errorf("INCR on a connection that was open before Sentinel's commands: %s", got)
	}

	if log := server.Log(); !strings.Contains(log, "replacing all data") ||
		!strings.Contains(log, "user default at 127.0.0.1") {
		t.Errorf("the log does not say who replaced the data:\n%s", log)
	}
	eventuallySlow(t, "a cluster event", func() bool {
		resp, err := http.Get("http://127.0.0.1:" + console + "/view")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		view, _ := io.ReadAll(resp.Body)
		return bytes.Contains(view, []byte("All data is being replaced with data from "+source))
	})
}

func TestRestoreStaysWithinMaxmemory(t *testing.T) {
	t.Parallel()
	node, source := startNode(t, "--maxmemory", "20mb").Addr, startRedis(t).Addr
	runLines(t, source, "SETRANGE large 30000000 a|SETRANGE small 3000000 a")
	expectReply(t, node, "OOM", "RESTORE", "k", "0", string(mustDoAt(t, source, "DUMP", "large").Text))
	expectReply(t, node, "OK", "RESTORE", "k", "0", string(mustDoAt(t, source, "DUMP", "small").Text))
}

func TestImportWarnsOfSort(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, target.StartRedis8(t, "--repl-diskless-sync-delay", "0").Addr
	runLines(t, source, "SADD s a b c|SORT s BY w:* ALPHA LIMIT 0 1 STORE first")
	troupeImport(t, node, 0, "clients use SORT", "redis://"+source)
	troupeImport(t, node, 0, "clients use SORT", "switch")
}
