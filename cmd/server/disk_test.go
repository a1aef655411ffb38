package server_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// TestNodeOnMemoryDisk verifies that a node keeps its data across a crash and a power loss on the disk that it is
// given, and that it creates nothing on the real file system.
func TestNodeOnMemoryDisk(t *testing.T) {
	realDir, machine := t.TempDir(), vfs.NewMemory()
	t.Setenv("TMPDIR", realDir) // Temporary files fall back to this directory.
	dir := filepath.Join(realDir, "node")
	for run, end := range []func(){machine.Crash, func() { machine.PowerLoss(1) }, machine.Crash} {
		cfg := bootstrapConfigs(t, 1)[0]
		cfg.Disk, cfg.Cluster.Dir = machine.Disk(), dir
		cfg.Dump = server.DumpConfig{Dir: dir, Name: "dump.rdb", Load: true, Sync: "always"}
		nodes, clients := joinAll(t, []server.Config{cfg})
		mustDo(t, clients[0], "SAVE") // before the write, so that only the log has the latest value
		if got, err := clients[0].Incr(t.Context(), "runs").Result(); err != nil || got != int64(run+1) {
			t.Errorf("INCR = %d, %v, want %d", got, err, run+1)
		}
		end()
		nodes[0].Stop()
	}
	if _, err := machine.Disk().Stat(filepath.Join(dir, "dump.rdb")); err != nil {
		t.Error(err)
	}
	if entries, err := os.ReadDir(realDir); err != nil || len(entries) > 0 {
		t.Errorf("the real directory contains %v (error %v), want nothing", entries, err)
	}
}

// TestNodeWithoutLogReturnsToItsSnapshot verifies that a crash or a power loss takes a node without a data directory
// back to its last dump.rdb, and no further.
func TestNodeWithoutLogReturnsToItsSnapshot(t *testing.T) {
	t.Parallel()
	machine := vfs.NewMemory()
	if err := machine.Disk().MkdirAll("/snapshots", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := machine.Disk().SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	for run, end := range []func(){machine.Crash, func() { machine.PowerLoss(1) }, machine.Crash} {
		cfg := bootstrapConfigs(t, 1)[0]
		cfg.Disk, cfg.Dump = machine.Disk(), server.DumpConfig{Dir: "/snapshots", Name: "dump.rdb", Load: true}
		nodes, clients := joinAll(t, []server.Config{cfg})
		if got, err := clients[0].Incr(t.Context(), "runs").Result(); err != nil || got != int64(run+1) {
			t.Errorf("INCR = %d, %v, want %d", got, err, run+1)
		}
		mustDo(t, clients[0], "SAVE")
		mustDo(t, clients[0], "INCR", "runs") // This write is lost.
		end()
		nodes[0].Stop()
	}
}

// TestNodeStopsIfCatalogFails verifies that a node without a journal stops if it cannot sync the catalog's log. The
// scenario damage-by-failed-syncs verifies that a node with a journal keeps serving.
func TestNodeStopsIfCatalogFails(t *testing.T) {
	t.Parallel()
	machine, cfg := vfs.NewMemory(), bootstrapConfigs(t, 1)[0]
	cfg.Disk, cfg.Cluster.Dir, cfg.Dump.NoLog = machine.Disk(), "/data", true
	nodes, clients := joinAll(t, []server.Config{cfg})
	machine.SetFail(func(op, _ string) error {
		if op == "sync" {
			return syscall.EIO
		}
		return nil
	})
	go clients[0].ConfigSet(t.Context(), "maxmemory-samples", "7") // writes to the catalog, and never succeeds
	select {
	case <-nodes[0].Done():
	case <-time.After(time.Minute):
		t.Fatal("the node is still running")
	}
	if err := nodes[0].Err(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the node stopped with %v, want an I/O error", err)
	}
}
