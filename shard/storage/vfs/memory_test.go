package vfs_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// seeds is the number of power losses that a test tries. It is enough to reach every outcome.
	seeds = 200
	// missing stands for the contents of a file that does not exist.
	missing = "(missing)"
)

func contentsOf(m *vfs.Memory, path string) string {
	b, err := vfs.ReadFile(m.Disk(), path)
	if err != nil {
		return missing
	}
	return string(b)
}

// expectOutcomes checks the set of contents that a file can have after a power loss. want must be sorted.
func expectOutcomes(t *testing.T, m *vfs.Memory, path string, want ...string) {
	t.Helper()
	seen := map[string]bool{}
	for seed := range uint64(seeds) {
		seen[contentsOf(m.AfterPowerLoss(seed), path)] = true
	}
	if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, want) {
		t.Errorf("after a power loss, %s contains one of %q, want one of %q", path, got, want)
	}
}

func createDurable(t *testing.T, disk vfs.Disk, name, text string) vfs.Handle {
	t.Helper()
	f := create(t, disk, name, text)
	must(t, errors.Join(f.Sync(), disk.SyncDir("/")))
	return f
}

func TestCrash(t *testing.T) {
	m := vfs.NewMemory()
	old := m.Disk()
	_, err := vfs.LockDir(old, "data")
	must(t, err)
	f := createDurable(t, old, "f", "a")
	write(t, f, "b")
	m.Crash()

	m.SetFail(func(op, _ string) error {
		t.Errorf("Fail was called for a %s by the crashed process", op)
		return nil
	})
	_, writeErr := f.Write([]byte("late"))
	_, createErr := vfs.Dir(old, "/").Create("f")
	for what, err := range map[string]error{
		"Write": writeErr, "Create": createErr, "Sync": f.Sync(), "Truncate": f.Truncate(0),
		"Rename": old.Rename("f", "g"), "Remove": old.Remove("f"), "RemoveAll": old.RemoveAll("data"),
	} {
		expectError(t, what, err, vfs.ErrCrashed)
	}
	m.SetFail(nil)

	expectFile(t, m.Disk(), "f", "ab")
	expectOutcomes(t, m, "f", "a", "ab")
	_, err = vfs.LockDir(m.Disk(), "data")
	must(t, err)
}

func TestPowerLossOfFileData(t *testing.T) {
	m := vfs.NewMemory()
	f := createDurable(t, m.Disk(), "f", "ab")
	write(t, f, "cd")
	expectOutcomes(t, m, "f", "ab", "abc", "abcd")

	f = create(t, m.Disk(), "f", "x")
	expectOutcomes(t, m, "f", "", "\x00", "ab", "x") // The new data starts a sector, so it can be zeroed.
	must(t, f.Sync())
	expectOutcomes(t, m, "f", "x")

	write(t, f, strings.Repeat("y", 4096))
	torn := false
	for seed := range uint64(seeds) {
		torn = torn || strings.Contains(contentsOf(m.AfterPowerLoss(seed), "f"), "\x00y")
	}
	if !torn {
		t.Error("no power loss left a hole in the unsynced data")
	}
}

func TestPowerLossOfDirectoryChanges(t *testing.T) {
	m := vfs.NewMemory()
	disk := m.Disk()
	must(t, disk.MkdirAll("/a/b", 0o700))
	must(t, create(t, disk, "/a/b/f", "1").Sync())
	expectOutcomes(t, m, "/a/b/f", missing, "1")
	must(t, disk.SyncDir("/a/b"))
	expectOutcomes(t, m, "/a/b/f", "1")

	must(t, disk.Rename("/a/b", "/a/c"))
	must(t, disk.SyncDir("/"))
	expectOutcomes(t, m, "/a/b/f", missing, "1")
	must(t, disk.SyncDir("/a"))
	expectOutcomes(t, m, "/a/b/f", missing)
	expectOutcomes(t, m, "/a/c/f", "1")
}

// TestPowerLossIsRepeatable verifies that the seed determines the outcome, and that the outcome is durable.
func TestPowerLossIsRepeatable(t *testing.T) {
	for seed := range uint64(20) {
		m := vfs.NewMemory()
		f := createDurable(t, m.Disk(), "f", "")
		write(t, f, strings.Repeat("x", 2000))
		want := contentsOf(m.AfterPowerLoss(seed), "f")
		m.PowerLoss(seed)
		expectError(t, "Sync", f.Sync(), vfs.ErrCrashed)
		expectOutcomes(t, m, "f", want)
	}
}

func TestFailedSyncLosesData(t *testing.T) {
	m := vfs.NewMemory()
	f := createDurable(t, m.Disk(), "f", "a")
	write(t, f, "b")
	m.SetFail(func(string, string) error { return syscall.EIO })
	expectError(t, "Sync", f.Sync(), syscall.EIO)
	m.SetFail(nil)
	write(t, f, "c")
	must(t, f.Sync())
	m.Crash()
	expectFile(t, m.Disk(), "f", "abc")
	expectOutcomes(t, m, "f", "a\x00c", "abc")

	createDurable(t, m.Disk(), "f", "abc")
	expectOutcomes(t, m, "f", "abc")
}

func TestCapacity(t *testing.T) {
	m := vfs.NewMemory()
	disk := m.Disk()
	f, other := create(t, disk, "f", "12"), create(t, disk, "other", "1234")
	must(t, f.Reserve(2))
	m.SetCapacity(m.Used())
	if m.Used() != 8 || disk.Usage("/") != 1 {
		t.Errorf("Used = %d and Usage = %v, want 8 and 1", m.Used(), disk.Usage("/"))
	}
	_, err := vfs.Dir(disk, "/").Create("new")
	expectError(t, "Create", err, syscall.ENOSPC)
	expectError(t, "Reserve", f.Reserve(3), syscall.ENOSPC)
	_, err = f.Write([]byte("345"))
	expectError(t, "Write", err, syscall.ENOSPC)
	expectFile(t, disk, "f", "1234")

	must(t, disk.Remove("other"))
	expectError(t, "Reserve while the removed file is open", f.Reserve(1), syscall.ENOSPC)
	must(t, other.Close())
	write(t, f, "5678")
}

// TestCrashDuringWriteAtomic crashes the process from the Fail hook before each step of WriteAtomic.
func TestCrashDuringWriteAtomic(t *testing.T) {
	for _, crashAt := range []string{"create", "write", "sync", "rename", "syncdir", "never"} {
		m := vfs.NewMemory()
		createDurable(t, m.Disk(), "f", "old")
		m.SetFail(func(op, _ string) error {
			if op == crashAt {
				m.Crash()
			}
			return nil
		})
		err := vfs.WriteAtomic(vfs.Dir(m.Disk(), "/"), "f", "f.new", vfs.Contents([]byte("new")))
		switch crashAt {
		case "never":
			must(t, err)
			expectOutcomes(t, m, "f", "new")
			continue
		case "syncdir":
			expectOutcomes(t, m, "f", "new", "old")
		default:
			expectOutcomes(t, m, "f", "old")
		}
		expectError(t, "crash before "+crashAt, err, vfs.ErrCrashed)
	}
}

// TestPowerLossDuringConcurrentWrites verifies that every write that has returned successfully survives.
func TestPowerLossDuringConcurrentWrites(t *testing.T) {
	m := vfs.NewMemory()
	dir, written := vfs.Dir(m.Disk(), "/"), make([]int, 4)
	m.SetFail(func(_, path string) error {
		if strings.HasSuffix(path, "-50.new") {
			m.PowerLoss(1)
		}
		return nil
	})
	var wg sync.WaitGroup
	for i := range written {
		wg.Go(func() {
			for ; ; written[i]++ {
				name := fmt.Sprint(i, "-", written[i])
				if vfs.WriteAtomic(dir, name, name+".new", vfs.Contents([]byte(name))) != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	for i, count := range written {
		for n := range count {
			expectFile(t, m.Disk(), fmt.Sprint(i, "-", n), fmt.Sprint(i, "-", n))
		}
	}
}

func TestModificationTimesIncreaseWhileTheClockStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMemory().Disk()
		before, err := create(t, disk, "f", "1").Stat()
		must(t, err)
		after, err := create(t, disk, "f", "2").Stat()
		must(t, err)
		if !after.ModTime().After(before.ModTime()) {
			t.Errorf("the modification time went from %v to %v", before.ModTime(), after.ModTime())
		}
	})
}
