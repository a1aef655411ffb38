package lifecycle

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// makeStore creates a directory that persist.CreatedAt recognizes as a store created at the given Unix second.
func makeStore(t *testing.T, dir string, created int64) {
	t.Helper()
	identity := filepath.Join(dir, "identity")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(identity, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(identity, time.Time{}, time.Unix(created, 0)); err != nil {
		t.Fatal(err)
	}
}

func TestStorageRefusesToIgnoreLog(t *testing.T) {
	dir := t.TempDir()
	if _, err := NewStorage(StorageOptions{Disk: vfs.OS{}, Dir: dir, NoLog: true}); err != nil {
		t.Fatalf("empty directory: %v", err)
	}
	makeStore(t, filepath.Join(dir, dataDir), 100)
	for want, o := range map[string]StorageOptions{
		"--appendonly yes": {Disk: vfs.OS{}, Dir: dir, NoLog: true},
		"witness":          {Disk: vfs.OS{}, Dir: dir, NoLog: true, Witness: true},
	} {
		if _, err := NewStorage(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error that mentions %q", err, want)
		}
	}
}

// TestSetAsideRemovalOrder verifies that redundant directories are removed before any that may hold lost keys.
func TestSetAsideRemovalOrder(t *testing.T) {
	dir := t.TempDir()
	makeStore(t, filepath.Join(dir, dataDir), 50) // in use, so never listed
	makeStore(t, filepath.Join(dir, setAsidePrefix+"before-loss"), 100)
	makeStore(t, filepath.Join(dir, setAsidePrefix+"failed-over"), 300)
	makeStore(t, filepath.Join(dir, setAsidePrefix+"after-failover"), 500)
	topo := &topology.Topology{
		Self:        1,
		Assignments: []topology.Assignment{{LostAt: 200_000}},
		Failovers:   []topology.Failover{{From: 1, At: 400_000}, {From: 2, At: 600_000}},
	}
	var order, redundant []string
	for _, d := range listSetAside(vfs.OS{}, dir, topo) {
		name := strings.TrimPrefix(filepath.Base(d.path), setAsidePrefix)
		if order = append(order, name); d.redundant {
			redundant = append(redundant, name)
		}
	}
	if want := []string{"failed-over", "before-loss", "after-failover"}; !slices.Equal(order, want) {
		t.Errorf("order: got %q, want %q", order, want)
	}
	if want := []string{"failed-over"}; !slices.Equal(redundant, want) {
		t.Errorf("redundant: got %q, want %q", redundant, want)
	}
}
