package persist_test

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

func openInBoot(t *testing.T, fs vfs.FS, bootID string) *persist.Store {
	t.Helper()
	store, restored, err := persist.Open(persist.Options{
		FS: fs, Log: changelog.New(), Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), BootID: bootID,
	})
	if err != nil {
		t.Fatal(err)
	}
	restored.Close()
	return store
}

// TestCondition runs a store through a history of events, and checks the condition that it then reports.
func TestCondition(t *testing.T) {
	for history, want := range map[string]topology.StoreCondition{
		"admit crash":                         topology.StoreIntact,
		"admit power":                         topology.StoreLostTail,
		"power":                               topology.StoreIntact,
		"admit stop power":                    topology.StoreIntact,
		"admit always power":                  topology.StoreIntact,
		"admit always everysec power":         topology.StoreLostTail,
		"admit power always stop":             topology.StoreLostTail,
		"admit power admit crash":             topology.StoreIntact,
		"admit power admit power":             topology.StoreLostTail,
		"admit repair stop power":             topology.StoreDamaged,
		"admit repair admit crash":            topology.StoreIntact,
		"admit repair always admit power":     topology.StoreIntact,
		"admit power repair admit stop power": topology.StoreIntact,
	} {
		fs, bootID := vfs.NewMemory(), "boot"
		store := openInBoot(t, fs, bootID)
		restart := func(next *vfs.Memory) {
			_ = store.Close() // The store no longer affects the disk.
			fs, store = next, openInBoot(t, next, bootID)
		}
		hasFile := func() bool { names, _ := fs.List(); return slices.Contains(names, "condition") }
		for event := range strings.FieldsSeq(history) {
			switch event {
			case "admit":
				store.Admit()
			case "always":
				store.SetPolicy(persist.Always)
				await(t, "the file to be removed", func() bool {
					return store.Condition() != topology.StoreIntact || !hasFile()
				})
			case "everysec":
				store.SetPolicy(persist.EverySecond)
				await(t, "the file to be written", hasFile)
				store.Condition() // This waits until the file is durable.
			case "crash":
				restart(fs.AfterProcessExit())
			case "power":
				bootID += "+"
				store.Condition()
				restart(fs.AfterPowerLoss(1))
			case "stop":
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				store = openInBoot(t, fs, bootID)
			case "repair":
				restart(repairedCopy(t, fs))
			}
		}
		if got := store.Condition(); got != want {
			t.Errorf("%s: the store is %v, want %v", history, got, want)
		}
		_ = store.Close()
	}
}

// repairedCopy returns a copy of fs that has been repaired after a gap appeared in its journal.
func repairedCopy(t *testing.T, fs *vfs.Memory) *vfs.Memory {
	t.Helper()
	fs = fs.AfterProcessExit()
	fs.SetFile("00000000ffffffff.log", []byte("garbage"))
	if damage, err := persist.Repair(fs, false); err != nil || len(damage) == 0 {
		t.Fatalf("Repair = %v, %v", damage, err)
	}
	return fs
}

// TestSyncsFirstWithoutConditionFile verifies that a store acknowledges no unsynced write whose loss it could not
// notice.
func TestSyncsFirstWithoutConditionFile(t *testing.T) {
	fs := vfs.NewMemory()
	store := openInBoot(t, fs, "boot")
	defer store.Close()
	fs.SetFail(func(_, path string) error {
		if strings.HasPrefix(filepath.Base(path), "condition") {
			return syscall.ENOSPC
		}
		return nil
	})
	store.Admit()
	unsynced := store.Offset() + 1
	if store.Stored(unsynced, func() {}) {
		t.Error("an unsynced write may be acknowledged without the file")
	}
	fs.SetFail(nil)
	store.Admit()
	if !store.Stored(unsynced, func() {}) {
		t.Error("a write waits for a sync although the file exists")
	}
}

// TestKeepTornWrite verifies that Open can refuse a journal with a torn write, and leaves that journal as it is.
func TestKeepTornWrite(t *testing.T) {
	fs := vfs.NewMemory()
	if err := openInBoot(t, fs, "boot").Close(); err != nil {
		t.Fatal(err)
	}
	const segment = "0000000000000000.log"
	intact, _ := fs.ReadFile(segment)
	fs.SetFile(segment, append(intact, "torn"...))
	for range 2 {
		o := (&node{}).options(fs)
		o.KeepTornWrite = true
		if _, _, err := persist.Open(o); !errors.Is(err, persist.ErrTornWrite) {
			t.Fatalf("got %v, want ErrTornWrite", err)
		}
	}
	_ = openInBoot(t, fs, "boot").Close()
}

// TestRestartsDoNotExtendJournal verifies that an older copy cannot catch up with the catalog's durable offset merely
// by being started and stopped.
func TestRestartsDoNotExtendJournal(t *testing.T) {
	fs := vfs.NewMemory()
	store := openInBoot(t, fs, "boot")
	if _, err := store.Append(persist.Entry{Kind: persist.Discard, Log: followedLog}); err != nil {
		t.Fatal(err)
	}
	var offsets []uint64
	for range 3 {
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		store = openInBoot(t, fs, "boot")
		offsets = append(offsets, store.DurableOffset())
	}
	if err := store.Close(); err != nil || len(slices.Compact(offsets)) != 1 {
		t.Errorf("the offsets are %v, and the error is %v", offsets, err)
	}
}
