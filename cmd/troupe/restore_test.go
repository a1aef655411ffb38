package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
)

// testNode is a node in this process, with a connection to it.
type testNode struct {
	t    *testing.T
	port string
	conn *cli.NodeClient
}

func newTestNode(t *testing.T, shards int, settings map[string]string) *testNode {
	port := startTestNode(t, nil, func(cfg *server.Config) { cfg.Shards, cfg.Settings = shards, settings })
	n := &testNode{t, port, &cli.NodeClient{Host: "127.0.0.1"}}
	n.conn.Port, _ = strconv.Atoi(port)
	t.Cleanup(n.conn.Close)
	return n
}

// expect sends a command and checks its reply. The elements of an array are joined by spaces.
func (n *testNode) expect(want string, args ...string) {
	n.t.Helper()
	v, err := n.conn.Query(args...)
	got := string(v.Text)
	for _, e := range v.Elems {
		got += string(e.Text) + " "
	}
	if err != nil || strings.TrimSpace(got) != want {
		n.t.Fatalf("%v: got %q and %v, want %q", args, got, err, want)
	}
}

// restore runs `troupe restore` against the node, and checks that its output or its error contains want.
func (n *testNode) restore(want string, args ...string) {
	n.t.Helper()
	expectText(n.t, want, append([]string{"restore", "--port", n.port}, args...)...)
}

// awaitPoint returns the time of a restore point that has all writes so far.
func (n *testNode) awaitPoint(dir string) string {
	n.t.Helper()
	store, err := server.OpenStore(dir)
	for began := time.Now(); err == nil && time.Since(began) < testTimeout; time.Sleep(10 * time.Millisecond) {
		// An idle node takes points less often.
		n.expect("1", "EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('DEL', KEYS[1])", "1", "{b}busy")
		if h, err := restore.Open(n.t.Context(), store); err == nil && h.Newest().Time.After(began) {
			return restore.FormatTime(h.Newest().Time)
		}
	}
	n.t.Fatalf("no restore point was taken: %v", err)
	return ""
}

func newArchivingNode(t *testing.T) (_ *testNode, dir string) {
	dir = t.TempDir()
	return newTestNode(t, 4, map[string]string{"backup-url": dir, "backup-interval": "100ms"}), dir
}

func TestRestoreEarlierPoints(t *testing.T) {
	source, dir := newArchivingNode(t)
	library := func(result string) string {
		return "#!lua name=lib\nredis.register_function('f', function() return " + result + " end)"
	}
	source.expect("OK", "MSET", "a", "1", "b", "1", "user:1:name", "x")
	source.expect("lib", "FUNCTION", "LOAD", library("1"))
	first := source.awaitPoint(dir)
	source.expect("OK", "MSET", "a", "2", "c", "2")
	source.expect("1", "EXPIREAT", "b", "4000000000")
	source.expect("lib", "FUNCTION", "LOAD", "REPLACE", library("2"))
	source.awaitPoint(dir)

	target := newTestNode(t, 7, nil)
	target.restore("Restoring the point at "+first+", which is exactly the requested time", dir, "--at", first)
	target.expect("1 1  x", "MGET", "a", "b", "c", "user:1:name")
	target.expect("1", "FCALL", "f", "0")
	target.restore("the cluster is not empty", dir)
	target.restore("Pass --yes", dir, "--replace")
	target.restore("no restore point at or before", dir, "--replace", "--yes", "--at", "2d")
	target.expect("1", "GET", "a")
	target.restore("Restored 4 keys", dir, "--replace", "--yes")
	target.expect("2 1 2", "MGET", "a", "b", "c")
	target.expect("4000000000", "EXPIRETIME", "b")
	target.expect("2", "FCALL", "f", "0")

	file := filepath.Join(t.TempDir(), "first.rdb")
	expectText(t, "Saved 3 keys", "restore", dir, "--at", first, "--to", file)
	newTestNode(t, 1, nil).restore("Restored 3 keys", file)
	target.restore("need an archive", file, "--at", first)
	expectText(t, "is the archive of a continuous backup", "import", dir, "--port", target.port)
}

func TestUndoFlushInPlace(t *testing.T) {
	node, dir := newArchivingNode(t)
	node.expect("OK", "MSET", "a", "old", "b", "old")
	before := node.awaitPoint(dir)
	node.expect("OK", "FLUSHALL")
	node.awaitPoint(dir)
	node.restore("the newest point has no keys", dir)
	node.expect("OK", "MSET", "b", "new", "c", "new")
	node.restore("add --merge", dir, "--at", before)
	node.restore("Added 1 key", dir, "--at", before, "--merge")
	node.expect("old new new", "MGET", "a", "b", "c")
	merged := node.awaitPoint(dir)
	node.restore("Restored 2 keys", dir, "--at", before, "--replace", "--yes")
	node.expect("old old", "MGET", "a", "b", "c")

	// The archive has followed both restores.
	for at, want := range map[string]string{merged: "old new new", node.awaitPoint(dir): "old old"} {
		other := newTestNode(t, 2, nil)
		other.restore("Restored", dir, "--at", at)
		other.expect(want, "MGET", "a", "b", "c")
	}
	expectText(t, "All restore points are intact", "backup", "verify", dir)
}

// The command that a restore suggests must bring back even the writes since the last regular point.
func TestUndoRestore(t *testing.T) {
	node, dir := newArchivingNode(t)
	node.expect("OK", "SET", "k", "old")
	before := node.awaitPoint(dir)
	node.expect("OK", "CONFIG", "SET", "backup-interval", "1h")
	time.Sleep(300 * time.Millisecond) // The round that has already been scheduled passes.
	node.expect("OK", "SET", "k", "new")
	out, err := runCommand(t.Context(), "restore", dir, "--at", before, "--replace", "--yes", "--port", node.port)
	undo := regexp.MustCompile("run `troupe (restore .*)`").FindStringSubmatch(out)
	if err != nil || undo == nil {
		t.Fatalf("%s%v", out, err)
	}
	node.expect("old", "GET", "k")
	expectText(t, "Restored 1 key", append(strings.Fields(undo[1]), "--yes")...)
	node.expect("new", "GET", "k")
}

func TestMergeReportsEvictions(t *testing.T) {
	node, file := newTestNode(t, 2, nil), filepath.Join(t.TempDir(), "dump.rdb")
	node.expect("", "EVAL", "for i = 1, 200 do redis.call('SET', i, string.rep('x', 100000)) end", "0")
	expectText(t, "Saved 200 keys", "backup", file, "--port", node.port)
	small := newTestNode(t, 2, map[string]string{"maxmemory": "10mb", "maxmemory-policy": "allkeys-lru"})
	small.restore("WARNING: the cluster evicted", file, "--merge")
	small.expect("OK", "ACL", "SETUSER", "default", "-info")
	small.restore("it is unknown whether the cluster evicted", file, "--merge")
}

// A key that a client writes while a restore prepares its file must not be deleted.
func TestRestoreChecksAgainBeforeLoading(t *testing.T) {
	node := newTestNode(t, 2, nil)
	write := sync.OnceFunc(func() { node.expect("1", "INCR", "late") })
	out := &triggerWriter{texts: []string{"is intact"}, onMatch: write}
	err := runCommandTo(t.Context(), out, "restore", archiveV1, "--port", node.port)
	if err == nil || !strings.Contains(err.Error(), "the cluster is not empty") {
		t.Errorf("got %v", err)
	}
	node.expect("2", "INCR", "late")
}

func TestDamagedArchive(t *testing.T) {
	expectText(t, "there is no archive", "backup", "list", t.TempDir())
	source, dir := newArchivingNode(t)
	source.expect("OK", "SET", "a", "1")
	source.awaitPoint(dir)
	expectText(t, "Restorable from", "backup", "list", dir)
	bases, _ := filepath.Glob(filepath.Join(dir, "bases", "*"))
	for _, path := range bases[:2] {
		if err := os.Truncate(path, 12); err != nil {
			t.Fatal(err)
		}
	}
	out, err := runCommand(t.Context(), "backup", "verify", dir)
	if err == nil || !strings.Contains(out, filepath.Base(bases[0])) ||
		!strings.Contains(out, filepath.Base(bases[1])) {
		t.Errorf("verify: %s%v", out, err)
	}
	target := newTestNode(t, 2, nil)
	target.expect("OK", "SET", "kept", "1")
	target.restore("is corrupt", dir, "--replace", "--yes")
	target.expect("2", "INCR", "kept")
}

// TestListOfDeletedPoints checks that `troupe backup list` does not report deleted points as restorable. Manifests can
// still refer to such points after a partial deletion of the archive or an interrupted prune.
func TestListOfDeletedPoints(t *testing.T) {
	node, dir := newArchivingNode(t)
	node.awaitPoint(dir)
	old, _ := filepath.Glob(filepath.Join(dir, "state", "*"))
	node.expect("lib", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)")
	node.awaitPoint(dir)
	for _, path := range old {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	const warning = "the oldest point cannot be restored"
	out, err := runCommand(t.Context(), "backup", "list", dir)
	if err != nil || !strings.Contains(out, warning) || strings.Contains(out, "Restorable") {
		t.Errorf("got %q and %v", out, err)
	}
}

func TestListOfStrayPoints(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "points"), os.DirFS("testdata/archive-v1/points")); err != nil {
		t.Fatal(err)
	}
	out, err := runCommand(t.Context(), "backup", "list", dir)
	if err == nil || !strings.Contains(err.Error(), "not a complete archive") || strings.Contains(out, "Restorable") {
		t.Errorf("got %q and %v", out, err)
	}
}

func TestRestoreIntoFullCluster(t *testing.T) {
	node, file := newTestNode(t, 2, nil), filepath.Join(t.TempDir(), "dump.rdb")
	node.expect("", "EVAL", "for i = 1, 200 do redis.call('SET', i, string.rep('x', 100000)) end", "0")
	expectText(t, "Saved 200 keys", "backup", file, "--port", node.port)
	node.expect("OK", "CONFIG", "SET", "maxmemory", "10mb", "maxmemory-policy", "noeviction")
	for began := time.Now(); time.Since(began) < testTimeout; time.Sleep(10 * time.Millisecond) {
		if _, err := node.conn.Call("SET", "probe", "1"); err != nil {
			break
		}
	}
	node.restore("200 keys already existed", file, "--merge")
	node.restore("Raise maxmemory", file, "--overwrite", "--yes")
	node.expect("1", "DEL", "7")
	node.restore(`"7": the cluster has reached maxmemory`, file, "--merge")
	newTestNode(t, 2, map[string]string{"maxmemory": "1mb"}).restore("would need 19.1 MiB", file)
}

func TestFullNodeRestoresItsOwnBackup(t *testing.T) {
	node, file := newTestNode(t, 2, map[string]string{"maxmemory": "9mb"}), filepath.Join(t.TempDir(), "dump.rdb")
	node.expect("", "EVAL", "for i = 1, 100 do redis.call('SET', i, string.rep('x', 100000)) end", "0")
	expectText(t, "Saved 100 keys", "backup", file, "--port", node.port)
	node.restore("Restored 100 keys", file, "--replace", "--yes")
}
