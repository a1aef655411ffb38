package main

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"
)

// An empty backup neither displaces nor hides the last one with keys, and deleted backups are named.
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
	for cause, want := range map[string]string{
		"write /data/temp: no space left on device": "free disk space", "a shard has moved": "none is moving",
	} {
		if err := snapshotError("127.0.0.1:6379", errors.New(cause)); !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q", err, want)
		}
	}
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
