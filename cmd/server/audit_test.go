package server_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// readAudit returns the complete entries of the audit log in dir. It checks that none contains the word "secret".
// It omits joins, because a founding member may or may not see those of the others.
func readAudit(t *testing.T, dir string) (entries []audit.Entry) {
	t.Helper()
	text, _ := os.ReadFile(filepath.Join(dir, audit.FileName))
	for line := range strings.Lines(string(text[:strings.LastIndexByte(string(text), '\n')+1])) {
		var e audit.Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil || strings.Contains(line, "secret") {
			t.Fatalf("%s: %v", line, err)
		}
		if e.Action != "node-joined" {
			entries = append(entries, e)
		}
	}
	return entries
}

// expectAudit waits for the entries in want, each in the form "user: action args xCOUNT", and checks that the log in
// dir has no others.
func expectAudit(t *testing.T, dir string, want ...string) {
	t.Helper()
	var got []string
	eventually(t, "the audit log", func() bool { return len(readAudit(t, dir)) >= len(want) })
	for _, e := range readAudit(t, dir) {
		text := strings.Join(append([]string{e.User + ":", e.Action}, e.Args...), " ")
		if e.Count > 0 {
			text += fmt.Sprint(" x", e.Count)
		}
		got = append(got, text)
		if e.User != "" && e.Addr == "" {
			t.Errorf("%s has no address", text)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the audit log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// auditIn returns a change that gives each node an audit log in a new directory, which it appends to dirs.
func auditIn(t *testing.T, dirs *[]string) func(*server.Config) {
	return func(cfg *server.Config) {
		cfg.Dump.Dir, cfg.Dump.NoLog = t.TempDir(), true
		cfg.Cluster.Dir = cfg.Dump.Dir
		*dirs = append(*dirs, cfg.Dump.Dir)
	}
}

// TestAuditOfCommands runs the same commands on a single node, where they run inline and reply at once, and on a
// cluster, where they wait for other nodes.
func TestAuditOfCommands(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, node *server.Node, dir string) {
		c := servertest.Dial(t, node)
		const library = "#!lua name=lib\nredis.register_function('f', function() redis.call('FLUSHDB') end) -- secret"
		for _, args := range [][]string{
			{"ACL", "SETUSER", "alice", "on", ">secret", "#" + strings.Repeat("ab", 32), "~*", "+@all"},
			{"ACL", "SETUSER", "bob", "secret"},
			{"AUTH", "alice", "secret"},
			{"CONFIG", "SET", "masterauth", "secret", "timeout", "99", "tls-key-file-pass", "secret"},
			{"CONFIG", "SET", "masterauht", "secret"},
			{"CONFIG", "SET", "alert-webhook", "http://127.0.0.1:1/secret", "alert-silence", "a://u:secret@h"},
			{"CONFIG", "GET", "timeout"},
			{"FUNCTION", "LOAD", "REPLACE", library},
			{"SELECT", "2"},
			{"FCALL", "f", "0"},
			{"FLUSHALL", "NOW"},
			{"SWAPDB", "1", "99"},
			{"EVAL", "for i = 1, 3 do redis.call('SWAPDB', 1, 2) end redis.call('FLUSHALL') error('late')", "0"},
			// This script is too slow for an event loop, so it is rolled back and runs again.
			{"EVAL", "redis.call('FLUSHDB') for i = 1, 3e6 do end", "0"},
			{"WATCH", "k"}, {"SET", "k", "1"}, {"MULTI"}, {"FLUSHALL"}, {"CONFIG", "SET", "timeout", "1"}, {"EXEC"},
			{"MULTI"}, {"SWAPDB", "3", "4"}, {"CONFIG", "SET", "timeout", "98"},
			{"FUNCTION", "DELETE", "lib"}, {"EXEC"},
			{"TROUPE", "IMPORT", "STATUS"},
			{"TROUPE", "IMPORT", "START", "secret"},
			{"TROUPE", "IMPORT", "STOP"},
			{"PSYNC", "?", "-1"},
		} {
			c.SendArgs(args...)
			c.Read()
		}
		servertest.Dial(t, node).Expect("ACL DELUSER alice", ":1")
		expectAudit(t, dir,
			"default: acl|setuser alice on >(redacted) #(redacted) ~* +@all",
			"alice: config|set masterauth (redacted) timeout 99 tls-key-file-pass (redacted)",
			"alice: config|set alert-webhook (redacted) alert-silence a://(redacted)@h",
			"alice: function|load REPLACE lib",
			"alice: flushdb 2",
			"alice: swapdb 1 2 x3",
			"alice: flushall",
			"alice: flushdb 2",
			"alice: swapdb 3 4",
			"alice: config|set timeout 98",
			"alice: function|delete lib",
			"alice: troupe|import STOP",
			"alice: psync ? -1",
			"default: acl|deluser alice")
	}
	t.Run("single", func(t *testing.T) {
		var dirs []string
		node := servertest.Start(t, auditIn(t, &dirs))
		run(t, node, dirs[0])
	})
	t.Run("cluster", func(t *testing.T) {
		slowtest.Skip(t)
		var dirs []string
		configs := bootstrapConfigs(t, 2)
		for i := range configs {
			auditIn(t, &dirs)(&configs[i])
		}
		nodes, clients := joinAll(t, configs)
		t.Cleanup(nodes[0].Stop)
		t.Cleanup(nodes[1].Stop)
		run(t, nodes[0], dirs[0])

		expect(t, clients[1], "[]", "TROUPE", "KEY-PATTERN", "LIST")
		do(t, clients[1], "TROUPE", "ACKNOWLEDGE-LOSS", "0")
		expect(t, clients[1], "OK", "TROUPE", "DRAIN", "n1")
		nodes[0].Shutdown(false)
		expectAudit(t, dirs[1], "default: troupe|drain n1", ": node-left n1 "+nodes[0].Addr().String())
	})
}

// TestFlushesAreAuditedOnce verifies that a flush is recorded once, by its client's node, even if it is sent to another
// node or is retried because of conflicts.
func TestFlushesAreAuditedOnce(t *testing.T) {
	t.Parallel()
	var dirs []string
	nodes, clients := startStaticCluster(t, 3, 2, false, auditIn(t, &dirs))
	const flushes, script = 20, "redis.call('INCR', KEYS[1]) return redis.call('FLUSHALL')"
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			for range flushes {
				expect(t, c, "OK", "EVAL", script, 1, fmt.Sprint("key", i))
			}
		})
	}
	wg.Wait()

	// If one node has all shards, it could run the whole script for the others.
	for _, node := range nodes {
		topo := *node.Coordinator.Shards.Topology.Load()
		topo.Epoch++
		topo.Assignments = []topology.Assignment{{Primary: 1, Epoch: 1}, {Primary: 1, Epoch: 2, LostBefore: 2}}
		node.ApplyTopology(&topo)
	}
	want := append(slices.Repeat([]string{"default: flushall"}, flushes+1), "default: swapdb 0 1")
	for i, c := range clients {
		expect(t, c, "OK", "EVAL", script, 1, "key")
		expect(t, c, "OK", "SWAPDB", 0, 1)
		expectAudit(t, dirs[i], want...)
	}
}

func TestAuditOfTheConsoleAndOfLogins(t *testing.T) {
	t.Parallel()
	var dirs []string
	cfg := servertest.Config(t)
	cfg.Console.Port = 9121
	auditIn(t, &dirs)(&cfg)
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(node.Stop)
	t.Cleanup(stop)
	base, c := "http://"+node.ConsoleAddr().String(), servertest.Dial(t, node)
	fetch(t, "POST", base+"/run", `{"line":"FLUSHDB troupe","db":3,"unlocked":true}`)
	fetch(t, "POST", base+"/run", `{"line":"CONFIG SET requirepass secret","unlocked":true}`)
	fetch(t, "POST", base+"/login", `{"password":"wrong-secret"}`)
	c.Match("AUTH secret default", "WRONGPASS")
	c.Match("HELLO 2 AUTH secret secret", "WRONGPASS")
	c.Expect("AUTH secret", "+OK")
	c.Expect("SHUTDOWN LATER", "-ERR syntax error")
	c.Send("SHUTDOWN NOSAVE")
	<-node.Done()
	stop()
	expectAudit(t, dirs[0], "default: flushdb 3", "default: config|set requirepass (redacted)",
		"default: shutdown NOSAVE", "default: login-failed x3")
}

// keysAt returns the keys in database 0 of the restore point that `restore --at` selects.
func keysAt(t *testing.T, a *archive.Archive, at time.Time) (keys []string) {
	t.Helper()
	ctx := t.Context()
	m, err := a.Latest(ctx)
	if err == nil {
		m, err = a.PointAt(ctx, m, at)
	}
	if err != nil {
		t.Fatal(err)
	}
	point, err := a.Download(ctx, m, archive.DownloadOptions{File: &objectstoretest.File{}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range m.Ranges {
		ks, err := point.Rebuild(ctx, i, shard.Makers())
		if err != nil {
			t.Fatal(err)
		}
		ks.Walk(0, func(r data.Ref) { keys = append(keys, string(ks.Arena.Key(r))) })
		ks.Close()
	}
	return keys
}

// flushEvents returns the flushes in an archive, newest first.
func flushEvents(t *testing.T, a *archive.Archive) (events []archive.Event) {
	t.Helper()
	m, err := a.Latest(t.Context())
	for ; err == nil; m, err = a.Manifest(t.Context(), m.PreviousEvents) {
		for _, e := range slices.Backward(m.Events) {
			if e.Kind == archive.FlushEvent {
				events = append(events, e)
			}
		}
		if m.PreviousEvents == 0 {
			return events
		}
	}
	t.Fatal(err)
	return nil
}

// TestRestoreToUndoesAFlush verifies that the time in the audit log and in the archive leads to the keys that a script
// has flushed. The nodes' clocks are a minute apart, one node has no shards, and the catalog's leader changes.
func TestRestoreToUndoesAFlush(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	var dirs []string
	store, configs := &objectstoretest.Memory{}, bootstrapConfigs(t, 4)
	const witness = 3
	for i := range configs {
		cfg, c := &configs[i], clock.NewSimulated("boot")
		c.SetOffset(time.Duration(i) * time.Minute)
		cfg.Clock, cfg.Cluster.Witness = c.Clock(), i == witness
		cfg.OpenStore = func(string) (objectstore.Store, error) { return store, nil }
		auditIn(t, &dirs)(cfg)
	}
	nodes, clients := joinAll(t, configs)
	stop := make([]func(), len(nodes))
	for i, node := range nodes {
		stop[i] = sync.OnceFunc(node.Stop)
		t.Cleanup(stop[i])
	}
	expect(t, clients[0], "OK", "CONFIG", "SET", "backup-url", "/archive", "backup-interval", "100ms",
		"masterauth", "secret")
	a, flushes := archive.New(store), 0
	undoFlushOn := func(i int) {
		t.Helper()
		key := fmt.Sprint("key", flushes)
		eventually(t, "a write", func() bool { return do(t, clients[i], "SET", key, 1) == "OK" })
		eventually(t, "a point with the key", func() bool {
			point := nodes[i].Archiver.RestorePoint()
			return !point.IsZero() && slices.Contains(keysAt(t, a, point), key)
		})
		expect(t, clients[i], "OK", "EVAL",
			"redis.call('DEL', KEYS[1]) redis.call('FLUSHALL') return redis.call('SET', 'later', 1)", 1, key)
		flushes++
		eventually(t, "the event", func() bool { return len(flushEvents(t, a)) >= flushes })
		events := flushEvents(t, a)
		if len(events) != flushes || events[0].Text != "FLUSHALL by default" {
			t.Fatalf("after %d flushes, the archive has %v", flushes, events)
		}
		if keys := keysAt(t, a, events[0].RestoreTo); !slices.Contains(keys, key) {
			t.Errorf("%v leads to the keys %q", events[0], keys)
		}
		if keys := keysAt(t, a, time.Now().Add(time.Hour)); !slices.Equal(keys, []string{"later"}) {
			t.Errorf("the newest point has the keys %q", keys)
		}
		if configs[i].Cluster.Witness { // A witness ignores Dump, so it has no file.
			return
		}
		eventually(t, "the same time in the audit log", func() bool {
			return slices.ContainsFunc(readAudit(t, dirs[i]), func(e audit.Entry) bool {
				return e.Action == "flushall" && int64(e.RestoreTo) == events[0].RestoreTo.UnixMilli() &&
					e.Undo == nodes[i].Target().Troupe(
						fmt.Sprintf("restore /archive --at %v --db all --merge", e.RestoreTo))
			})
		})
	}
	for i := range nodes {
		undoFlushOn(i)
	}
	leader := -1
	eventually(t, "a leader", func() bool {
		number := status(t, clients[0]).Leader
		leader = slices.IndexFunc(nodes, func(n *server.Node) bool { return n.Server.Topology.Load().Self == number })
		return leader >= 0
	})
	nodes[leader].Shutdown(false)
	<-nodes[leader].Done()
	stop[leader]()
	for i := range nodes {
		if i != leader {
			undoFlushOn(i)
		}
	}
}
