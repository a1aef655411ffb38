package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/load/resptest"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/control"
)

func TestBackupFile(t *testing.T) {
	node, dir := newTestNode(t, 4, nil), t.TempDir()
	file := filepath.Join(dir, "dump.rdb")
	node.expect("OK", "SET", "a", "1")
	expectText(t, "Saved 1 key", "backup", file, "--port", node.port)
	node.expect("OK", "SET", "b", "1")
	expectText(t, "Saved 2 keys", "backup", file, "--yes", "--port", node.port)
	expectText(t, "--backup-url", "backup", dir, "--port", node.port)
	expectText(t, "not a regular file", "backup", os.DevNull, "--port", node.port)
	expectText(t, "did you mean `troupe backup verify`", "backup", "verfy", dir)
	expectText(t, "did you mean `troupe backup list`", "backup", "lst", "--port", node.port)
	t.Chdir(dir)
	expectText(t, "`troupe cluster status ", "backup", "status", "--port", node.port)
	expectText(t, "rejected the password", "backup", file, "--yes", "--port", node.port, "--pass", "wrong")
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v (%v)", entries, err)
	}
	node.restore("the cluster is not empty", file)
	node.expect("1", "DEL", "a")
	node.restore("Added 1 key", file, "--merge")
	empty := newTestNode(t, 3, nil)
	expectText(t, "the cluster is empty", "backup", file, "--yes", "--port", empty.port)
	empty.restore("Restored 2 keys", file)
	other := filepath.Join(dir, "identity")
	if err := os.WriteFile(other, []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	expectText(t, "is not an RDB file", "backup", other, "--yes", "--port", node.port)
}

// failBackup runs `troupe backup` against a fake node that fails to take a snapshot, and returns the command's error.
// up is the state of one of the node's shards.
func failBackup(t *testing.T, out io.Writer, up bool, problem string) string {
	status, err := json.Marshal(&control.ClusterStatus{Shards: []control.ShardStatus{{Up: true}, {Up: up}}})
	if err != nil {
		t.Fatal(err)
	}
	node := resptest.Start(t, 1<<10, func(args []string) string {
		switch args[0] {
		case "TROUPE":
			return fmt.Sprintf("$%d\r\n%s\r\n", len(status), status)
		case "SYNC":
			return "\n-ERR " + problem + "\r\n" // A node sends newlines while it takes the snapshot.
		}
		return "+OK\r\n"
	})
	file := filepath.Join(t.TempDir(), "dump.rdb")
	return fmt.Sprint(runCommandTo(t.Context(), out, "backup", file, "--host", node.Addr))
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
		got := failBackup(t, io.Discard, tc.up, prefix+tc.cause)
		if !strings.Contains(got, tc.want) || strings.Count(got, prefix) != 1 {
			t.Errorf("got %q, want %q and a single %q", got, tc.want, prefix)
		}
	}
}

// While a loss is unacknowledged, a backup warns that it may lack data.
func TestBackupAfterLoss(t *testing.T) {
	cluster := &fakeCluster{st: &control.ClusterStatus{Losses: []control.LossStatus{{ID: 1, Shards: 1}}}}
	// startTestNode would also fake the topology, which makes the shards unavailable.
	node := servertest.Start(t, new(servertest.Catalog).Install)
	cluster.Cluster = node.Server.Membership.Cluster()
	node.Server.Membership.SetJoined(cluster)
	expectText(t, "WARNING: this backup follows an unacknowledged data loss",
		"backup", filepath.Join(t.TempDir(), "dump.rdb"), "--port", strconv.Itoa(node.Addr().Port))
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
