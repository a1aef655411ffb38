package server_test

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// Write lets a messageLog collect log output.
func (l *messageLog) Write(line []byte) (int, error) {
	l.add(string(line))
	return len(line), nil
}

// unloadedSnapshot returns the detail text of the snapshot_not_loaded health warning, or "" if there is no such
// warning.
func unloadedSnapshot(t *testing.T, c *redis.Client) string {
	t.Helper()
	var nodes []stats.NodeReport
	text, err := c.Do(t.Context(), "TROUPE", "STATS", "1", "0").Text()
	if err == nil {
		err = json.Unmarshal([]byte(text), &nodes)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range health.Evaluate(&health.Cluster{Status: status(t, c), Nodes: nodes}) {
		if f.Name == "snapshot_not_loaded" && f.Level == health.Warn {
			return f.Detail
		}
	}
	return ""
}

// startInOrder starts one node in each directory. The first node bootstraps the cluster, and the others join it.
func startInOrder(t *testing.T, log *messageLog, dirs ...string) (clients []*redis.Client, crash func()) {
	t.Helper()
	var nodes []*server.Node
	for i, cfg := range bootstrapConfigs(t, len(dirs)) {
		cfg.Dump, cfg.Logger = rdbConfig(dirs[i], log).Dump, slog.New(slog.NewTextHandler(log, nil))
		if cfg.Cluster.Expect = 0; i == 0 {
			cfg.Cluster.Expect = 1
		}
		node, c := joinAll(t, []server.Config{cfg})
		nodes, clients = append(nodes, node...), append(clients, c...)
	}
	return clients, func() {
		for _, node := range nodes {
			node.Stop()
		}
	}
}

func mustDo(t *testing.T, c *redis.Client, args ...any) {
	t.Helper()
	if err := c.Do(t.Context(), args...).Err(); err != nil {
		t.Fatalf("%v: %v", args, err)
	}
}

func TestNewerSnapshotOnAnotherNodeIsReportedAndPreserved(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	older, newer := t.TempDir(), t.TempDir()
	clients, crash := startInOrder(t, &messageLog{}, older, newer)
	for i, value := range []string{"old", "new"} {
		mustDo(t, clients[i], "SET", "k", value)
		mustDo(t, clients[i], "SAVE")
	}
	crash()
	path := filepath.Join(newer, "dump.rdb")
	want, _ := os.ReadFile(path)

	log := &messageLog{}
	clients, crash = startInOrder(t, log, older, newer)
	// The first node may not have the second node's stats yet.
	eventually(t, "the warning", func() bool { return unloadedSnapshot(t, clients[0]) != "" })
	if reason := unloadedSnapshot(t, clients[0]); !strings.Contains(reason, path) ||
		!strings.Contains(reason, "It is newer") || !strings.Contains(log.text(), path) {
		t.Errorf("the newer snapshot is not reported: health says %q, and the log says\n%s", reason, log.text())
	}
	mustDo(t, clients[1], "SAVE")
	if got, _ := os.ReadFile(path); !bytes.Equal(got, want) {
		t.Error("the newer snapshot was overwritten")
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the warning to clear", func() bool { return unloadedSnapshot(t, clients[0]) == "" })
	crash()

	// In the opposite start order there is no warning, and the outdated file is replaced.
	if err := os.Remove(filepath.Join(newer, "dump-1.rdb")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, want, 0o600); err != nil {
		t.Fatal(err)
	}
	clients, crash = startInOrder(t, &messageLog{}, newer, older)
	defer crash()
	if reason := unloadedSnapshot(t, clients[0]); reason != "" {
		t.Errorf("an outdated snapshot is reported: %s", reason)
	}
	mustDo(t, clients[1], "SAVE")
	if files, _ := os.ReadDir(older); len(files) != 1 || savedKeys(t, older)["k"] != "new" {
		t.Errorf("the outdated snapshot was not replaced: %v", files)
	}
}

// Nodes that cannot hand off their shards each save only their own. The alert must name every such file, say that it is
// partial, and not suggest a command that deletes the keys of the other slots.
func TestPartialSnapshotsAreReported(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs, dir, log := bootstrapConfigs(t, 3), t.TempDir(), &messageLog{}
	for i := range configs {
		configs[i].Dump = rdbConfig(dir, log).Dump
	}
	nodes, clients := joinAll(t, configs)
	eventually(t, "balanced shards", func() bool {
		st := status(t, clients[0])
		return st.Nodes[0].Shards == 4 && st.Nodes[1].Shards == 4 && len(st.Moves) == 0
	})
	for i := range 100 {
		mustDo(t, clients[0], "SET", i, "v")
	}
	for _, node := range nodes {
		if err := node.SealAndSave(t.Context()); err != nil {
			t.Error(err)
		}
	}
	for _, node := range nodes {
		node.Stop()
	}

	node, c := startNode(t, rdbConfig(dir, log))
	defer node.Stop()
	if !strings.Contains(log.text(), "from dump.rdb. The file covers only") {
		t.Errorf("the node does not say that it loaded a partial snapshot:\n%s", log.text())
	}
	first, second := filepath.Join(dir, "dump-1.rdb"), filepath.Join(dir, "dump-2.rdb")
	reason := unloadedSnapshot(t, c)
	if strings.Count(reason, "covers only") != 2 || strings.Count(reason, "`troupe ") != 2 ||
		!strings.Contains(reason, "--merge "+first) || !strings.Contains(reason, "--merge "+second) {
		t.Errorf("health says %q", reason)
	}
	// Moving one file away, as the alert advises, must not hide the next.
	if err := os.Remove(first); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the removal to be noticed", func() bool { return !strings.Contains(unloadedSnapshot(t, c), first) })
	if reason := unloadedSnapshot(t, c); !strings.Contains(reason, second) {
		t.Errorf("health says %q", reason)
	}
}

func TestSnapshotUnderAnotherNameIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, a := startNode(t, rdbConfig(dir, &messageLog{}))
	second, b := startNode(t, rdbConfig(dir, &messageLog{}))
	mustDo(t, a, "SET", "a", 1)
	mustDo(t, b, "SET", "b", 1)
	stopGracefully(first)
	stopGracefully(second)
	abandoned := filepath.Join(dir, "troupe-temp-1.rdb")
	if err := os.WriteFile(abandoned, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	node, c := startNode(t, rdbConfig(dir, &messageLog{}))
	defer node.Stop()
	if reason := unloadedSnapshot(t, c); !strings.Contains(reason, "dump-1.rdb") {
		t.Errorf("health says %q", reason)
	}
	if _, err := os.Stat(abandoned); err == nil {
		t.Error("the file of an interrupted save was not removed")
	}
}

func TestSnapshotFromBeforeALossIsPreserved(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs, dir := bootstrapConfigs(t, 1), t.TempDir()
	configs[0].Cluster.Dir, configs[0].Dump = dir, server.DumpConfig{Dir: dir, Name: "dump.rdb", NoLog: true}
	nodes, clients := joinAll(t, configs)
	mustDo(t, clients[0], "SET", "k", "v")
	mustDo(t, clients[0], "SAVE")
	nodes[0].Stop()
	// The restarted node does not load the file, so the same cluster continues without its keys.
	nodes, clients = joinAll(t, configs)
	defer nodes[0].Stop()
	mustDo(t, clients[0], "SAVE")
	if savedKeys(t, dir)["k"] != "v" {
		t.Error("the only copy of the lost keys was overwritten")
	}
}

func TestFlushAllReplacesEverySnapshotFile(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	flushes := map[string][][]any{
		"command":     {{"FLUSHALL"}},
		"transaction": {{"MULTI"}, {"FLUSHALL", "ASYNC"}, {"EXEC"}},
		"script":      {{"EVAL", "return redis.call('FLUSHALL')", 1, "k"}},
	}
	check := func(t *testing.T, clients []*redis.Client, dirs []string) {
		for name, commands := range flushes {
			mustDo(t, clients[0], "SET", "k", "v")
			for _, c := range clients[:max(1, len(clients)-1)] {
				mustDo(t, c, "SAVE")
			}
			pipe := clients[len(clients)-1].Pipeline()
			for _, args := range commands {
				pipe.Do(t.Context(), args...)
			}
			if _, err := pipe.Exec(t.Context()); err != nil {
				t.Fatal(name, err)
			}
			for i, dir := range dirs {
				if keys := savedKeys(t, dir); len(keys) > 0 {
					t.Errorf("%s: the file of node %d still holds %v", name, i+1, keys)
				}
			}
			if n := persistenceField(t, clients[len(clients)-1], "rdb_changes_since_last_save"); n != "0" {
				t.Errorf("%s: %s changes since the last save", name, n)
			}
		}
	}
	t.Run("standalone", func(t *testing.T) {
		dir := t.TempDir()
		node, c := startNode(t, rdbConfig(dir, &messageLog{}))
		defer node.Stop()
		check(t, []*redis.Client{c}, []string{dir})

		mustDo(t, c, "CONFIG", "SET", "save", "")
		mustDo(t, c, "SET", "k", "v")
		mustDo(t, c, "SAVE")
		mustDo(t, c, "FLUSHALL")
		if len(savedKeys(t, dir)) != 1 {
			t.Error("FLUSHALL changed the file even though no save points are configured")
		}
	})
	t.Run("cluster", func(t *testing.T) {
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		clients, crash := startInOrder(t, &messageLog{}, dirs...)
		defer crash()
		eventually(t, "balanced shards", func() bool {
			st := status(t, clients[0])
			return st.Nodes[0].Shards == 4 && st.Nodes[1].Shards == 4
		})
		check(t, clients, dirs)
	})
}

func TestShutdownSaveNowSaves(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	configs := bootstrapConfigs(t, 2)
	configs[0].Dump = rdbConfig(dir, &messageLog{}).Dump
	nodes, clients := joinAll(t, configs)
	defer nodes[1].Stop()
	mustDo(t, clients[0], "SET", "k", "v")
	go clients[0].Do(t.Context(), "SHUTDOWN", "SAVE", "NOW")
	<-nodes[0].Done()
	nodes[0].Stop()
	if savedKeys(t, dir)["k"] != "v" {
		t.Error("the key was not saved")
	}
}

func TestTurningTheLogOffLosesNothing(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs, dir := bootstrapConfigs(t, 1), t.TempDir()
	configs[0].Cluster.Dir, configs[0].Dump = dir, rdbConfig(dir, &messageLog{}).Dump
	nodes, clients := joinAll(t, configs)
	mustDo(t, clients[0], "SAVE")
	mustDo(t, clients[0], "SET", "k", "v")
	stopGracefully(nodes[0])
	if node, err := server.Start(rdbConfig(dir, &messageLog{})); err == nil {
		node.Stop()
		t.Fatal("the node started despite a log in its working directory")
	} else if !strings.Contains(err.Error(), "--appendonly yes") {
		t.Error(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
		t.Fatal(err)
	}
	if savedKeys(t, dir)["k"] != "v" {
		t.Error("the shutdown did not save, although there are save points")
	}
}
