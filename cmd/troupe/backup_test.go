package main

import (
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/snapshot/backup"
)

// An empty or much smaller backup neither displaces nor hides the last full one, and deleted backups are named.
func TestEmptyBackupKeepsLastData(t *testing.T) {
	port, dir := startTestNode(t, nil), t.TempDir()
	node := &nodeClient{host: "127.0.0.1"}
	node.port, _ = strconv.Atoi(port)
	defer node.close()
	for _, step := range []struct{ redis, troupe, want string }{
		{"SET k v", "backup DIR --keep 1", "Saved 1 key"},
		{"FLUSHALL", "backup DIR --keep 1", "(1 key) despite --keep 1"},
		{"PING", "backup DIR --keep 1", "(0 keys) because of --keep 1"},
		{"PING", "restore DIR", "to restore the newest one with keys (1)"},
		{"PING", "import DIR", "is a directory of backups"},
		{"SET k v", "backup DIR --keep 1", "(1 key) because of --keep 1"},
		{"MSET a 1 b 1 c 1 d 1", "backup DIR --keep 1", "Saved 5 keys"},
		{"DEL a b c d", "backup DIR --keep 1", "(5 keys) despite --keep 1"},
		{"MSET a 1 b 1", "backup DIR --keep 1", "(5 keys) despite --keep 1"},
		{"FLUSHALL", "restore DIR", "after an earlier backup with 5 keys"},
		{"FLUSHALL", "backup DIR --keep 1", "(5 keys) despite --keep 1"},
		{"MSET a 1 b 1 c 1 d 1 e 1", "backup DIR --keep 1", "(5 keys) because of --keep 1"},
	} {
		time.Sleep(time.Millisecond) // Backups are named after the millisecond in which they start.
		if _, err := node.call(strings.Fields(step.redis)...); err != nil {
			t.Fatal(err)
		}
		args := append(strings.Fields(step.troupe), "--port", port)
		args[1] = dir
		expectText(t, step.want, args...)
	}
}

func TestSnapshotErrorAdvice(t *testing.T) {
	const prefix = "cannot take a snapshot: "
	for _, tc := range []struct {
		cause, want string
		up          bool
	}{
		{"write /data/temp: no space left on device", "free disk space", true},
		{"a shard has moved", "none is moving", true},
		{"timeout", "because of 1 unavailable shard", false},
	} {
		st := &control.ClusterStatus{Shards: []control.ShardStatus{{Up: true}, {Up: tc.up}}}
		got := snapshotError("127.0.0.1:6379", st, errors.New(prefix+tc.cause)).Error()
		if !strings.Contains(got, tc.want) || strings.Count(got, prefix) != 1 {
			t.Errorf("got %q, want %q and a single %q", got, tc.want, prefix)
		}
		if got := snapshotProgress(st, time.Second); strings.HasPrefix(got, "Waiting for 1 unavailable") == tc.up {
			t.Errorf("up = %v: the progress line is %q", tc.up, got)
		}
	}
}

// While a loss is unacknowledged, a backup warns, names the last backup from before the loss, and deletes nothing.
func TestBackupAfterLoss(t *testing.T) {
	cluster := &fakeCluster{st: &control.ClusterStatus{}}
	// startTestNode would also fake the topology, which makes the shards unavailable.
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Shards, cfg.Loops, cfg.Logger = 0, true, 4, 1, slog.New(slog.DiscardHandler)
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Stop()
	cluster.Settings = node.Settings
	node.Server.Membership.SetJoined(cluster)
	port, dir := strconv.Itoa(node.Addr().Port), t.TempDir()
	backUp := func(want string, count int) []backup.Entry {
		t.Helper()
		time.Sleep(time.Millisecond) // Backups are named after the millisecond in which they start.
		expectText(t, want, "backup", dir, "--keep", "1", "--port", port)
		entries, err := backup.List(dir)
		if err != nil || len(entries) != count {
			t.Fatalf("got %v, %v; want %d backups", entries, err, count)
		}
		return entries
	}
	setLosses := func(losses ...control.LossStatus) {
		cluster.mu.Lock()
		defer cluster.mu.Unlock()
		cluster.st.Losses = losses
	}
	good := backUp("Saved", 1)[0]
	// The later backups start before the time of the loss, like one that has waited for the lost shards.
	setLosses(control.LossStatus{ID: 1, Shards: 1, At: time.Now().Add(time.Hour).UnixMilli()})
	backUp("WARNING: this backup follows an unacknowledged data loss", 2)
	backUp(good.File, 3)
	expectText(t, "WARNING: this backup follows a data loss", "restore", dir, "--port", port)
	setLosses()
	backUp("because of --keep 1", 1)
}

// expectText runs a command, and checks that its output or its error contains want.
func expectText(t *testing.T, want string, args ...string) {
	t.Helper()
	out, err := runCommand(t.Context(), args...)
	if err != nil {
		out += err.Error()
	}
	if !strings.Contains(out, want) {
		t.Errorf("%v: got %q, want %q", args, out, want)
	}
}
