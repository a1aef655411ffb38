package persist

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// conditionName is the name of the file from which Open learns the store's condition. A store without the file is
	// intact.
	conditionName = "condition"
	// unsyncedPrefix, followed by a boot ID, is the file's text while the store may acknowledge writes before it has
	// synced them. If the machine has booted since, the store has lost its tail.
	unsyncedPrefix = "unsynced in boot "
	// lostTailText is the file's text once a failed sync has cost such writes. It names no real boot.
	lostTailText = unsyncedPrefix + "with a failed sync"
	// repairedText is the file's text after a repair.
	repairedText = "repaired"
)

// conditionFile tracks the file conditionName.
//
// Invariants:
//  1. The store acknowledges a write before it has synced it only while the file durably names the current boot.
//  2. A file that shows a loss stays as it is until Admit, because the cluster has to learn of the loss first.
type conditionFile struct {
	// coversUnsynced is set while invariant 1 lets the store acknowledge writes that it has not synced.
	coversUnsynced atomic.Bool

	mu        syncutil.LongMutex // acquired before syncer.syncMu
	text      string             // "" if there is no file
	condition topology.StoreCondition
	admitted  bool // set from Admit until Close
	failing   bool // the last update has failed
}

// readCondition returns the text of the condition file in the directory that has the named files, or "" if it has none.
func readCondition(fs vfs.FS, names []string) (string, error) {
	if !slices.Contains(names, conditionName) {
		return "", nil
	}
	text, err := fs.ReadFile(conditionName)
	if len(text) == 0 {
		return repairedText, err // The file is never written empty, so it is damaged itself.
	}
	return string(text), err
}

func writeCondition(fs vfs.FS, text string) error {
	return vfs.WriteAtomic(fs, conditionName, conditionName+tempSuffix, vfs.Contents([]byte(text)))
}

// reset makes f describe a file with the given text. The caller must hold f.mu if f is already shared.
func (f *conditionFile) reset(text, bootID string) {
	f.coversUnsynced.Store(bootID == "")
	switch f.text = text; {
	case text == "" || text == unsyncedPrefix+bootID:
		f.condition = topology.StoreIntact
	case strings.HasPrefix(text, unsyncedPrefix):
		f.condition = topology.StoreLostTail
	default:
		f.condition = topology.StoreDamaged
	}
}

// Condition returns what the store knows about its own condition. It cannot tell that it is an older copy.
func (s *Store) Condition() topology.StoreCondition {
	s.condition.mu.Lock()
	defer s.condition.mu.Unlock()
	return s.condition.condition
}

// Admit tells the store that the cluster has accepted it in its present condition. From then on it counts as intact,
// and may acknowledge writes before it has synced them.
func (s *Store) Admit() {
	s.condition.mu.Lock()
	s.condition.condition, s.condition.admitted = topology.StoreIntact, true
	s.condition.mu.Unlock()
	s.updateCondition()
}

// syncsFirst reports whether a write must be synced before it is acknowledged.
func (s *Store) syncsFirst() bool { return s.Policy() == Always || !s.condition.coversUnsynced.Load() }

// updateCondition creates or removes the condition file, as the policy requires. After a failure, the syncer tries
// again.
func (s *Store) updateCondition() {
	f := &s.condition
	f.mu.Lock()
	defer f.mu.Unlock()
	var err error
	switch {
	case f.condition != topology.StoreIntact, s.Damaged():
	case f.admitted && s.Policy() != Always && s.opts.BootID != "":
		err = s.allowUnsynced()
	case f.text != "":
		err = s.forbidUnsynced()
	}
	if err != nil && !f.failing {
		s.opts.Logger.Warn("cannot update the journal's condition file; syncing every write until that succeeds",
			"error", err)
	}
	f.failing = err != nil
	if invariants.Enabled {
		f.assertConsistent(s.opts.BootID) // storage.md, invariant 11
	}
}

// assertConsistent panics unless the invariants of f hold. The caller must hold f.mu.
func (f *conditionFile) assertConsistent(bootID string) {
	namesBoot := f.text == unsyncedPrefix+bootID
	switch {
	case bootID != "" && f.coversUnsynced.Load() && !namesBoot:
		panic(fmt.Sprintf("persist: unsynced writes are acknowledged while the condition file says %q", f.text))
	case f.condition != topology.StoreIntact && (f.text == "" || namesBoot):
		panic("persist: the condition file no longer shows a loss that the cluster has yet to accept")
	}
}

// allowUnsynced makes the condition file name the current boot. The caller must hold s.condition.mu.
func (s *Store) allowUnsynced() error {
	f := &s.condition
	if f.coversUnsynced.Load() {
		return nil
	}
	if text := unsyncedPrefix + s.opts.BootID; f.text != text {
		if err := writeCondition(s.opts.FS, text); err != nil {
			return err
		}
		f.text = text
	}
	f.coversUnsynced.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed.err == nil {
		s.commitWritten(s.reader) // These records were waiting for a sync that may no longer be due.
	}
	return nil
}

// forbidUnsynced syncs all acknowledged writes, and removes the condition file. The caller must hold s.condition.mu.
func (s *Store) forbidUnsynced() error {
	f := &s.condition
	f.coversUnsynced.Store(s.opts.BootID == "")
	if err := s.Sync(); err != nil {
		return err
	}
	if err := s.opts.FS.Remove(conditionName); err != nil {
		return err
	}
	f.text = ""
	return s.opts.FS.SyncDir()
}
