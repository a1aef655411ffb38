package persist

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"syscall"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// A running store is damaged once a sync has failed or one of its files has disappeared. Its files are never trusted
// again, because the operating system may have dropped their data, and later syncs succeed without it. The store is
// instead rebuilt from memory, by a checkpoint round that needs none of the earlier files.
//
// Invariants:
//  1. While the store is damaged, its durable offset does not advance and it commits nothing. Whatever a failed sync
//     has lost therefore looks like a torn write to Open.
//  2. A rebuild takes effect in one step, when it replaces the bounds. A mark, which is an empty file named after an
//     offset, tells Open which files belong to the other side of that step; see splitAtMarks.

// ErrDamaged means that recent writes may not be on disk, and that none can be made durable; see Store.Damaged.
var ErrDamaged = errors.New("a sync has failed or a file is missing, and the store has not been rebuilt yet")

const markPattern = "%016x.mark"

// Damaged reports whether a sync has failed or a file has disappeared, and the store has not been rebuilt since.
func (s *Store) Damaged() bool { return s.syncer.damaged.Load() }

// setDamaged stops all commits, and returns an offset after which nothing has been acknowledged. The caller must hold
// s.syncer.syncMu.
func (s *Store) setDamaged(cause error) (end uint64) {
	s.opts.Logger.Error("store is damaged; refusing writes until it is rebuilt from memory or replicas take over",
		"error", cause)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.syncer.damaged.Store(true)
	s.setFull(true)
	return s.end
}

// onSyncError handles an error of syncFiles, and returns the error for Sync. The caller must hold s.syncer.syncMu.
func (s *Store) onSyncError(err error) error {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return err // The directory could not be opened, so no sync has failed.
	}
	// The mark lets Open notice a loss in the same boot. It need not be durable, because the condition file reveals the
	// loss after a reboot.
	if markErr := s.writeDamageMark(s.setDamaged(err)); markErr != nil {
		s.opts.Logger.Warn("cannot record the failed sync on disk; a restart may not notice lost writes",
			"error", markErr)
	}
	return errors.Join(ErrDamaged, err)
}

func (s *Store) writeDamageMark(offset uint64) error {
	f, err := s.opts.FS.Create(fmt.Sprintf(markPattern, offset))
	if err != nil {
		return err
	}
	return cmp.Or(f.Close(), s.opts.FS.SyncDir())
}

// neededFiles describes the checkpoints and segments that hold a store's data.
type neededFiles struct {
	checkpoints []string
	from        uint64 // the segments that start before this offset are not needed
}

func (c *checkpointState) setNeeded(needed *neededFiles) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.needed = needed
}

// Verify marks the store as damaged if its directory has been replaced, or lacks a file that Open would need. It waits
// for the disk, and must not run at the same time as SwitchDirectory or Close.
func (s *Store) Verify() {
	s.syncer.syncMu.Lock()
	identity, damaged := s.identity, s.Damaged()
	s.syncer.syncMu.Unlock()
	if damaged {
		return
	}
	name := s.missingFile(identity) // No sync waits for this.
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	if name != "" && !s.Damaged() && s.identity == identity {
		s.setDamaged(fmt.Errorf("the file %s has been deleted or replaced", name))
	}
}

// missingFile returns the name of a file that is known to be missing or replaced, or "". An error such as a lack of
// file descriptors proves nothing.
func (s *Store) missingFile(identity io.ReadCloser) string {
	same, err := s.opts.FS.Names(identityName, identity)
	if _, readErr := readID(s.opts.FS); err == nil && !same || errors.Is(readErr, ErrCorrupt) {
		return identityName
	}
	loadNeeded := func() *neededFiles {
		s.checkpoints.mu.Lock()
		defer s.checkpoints.mu.Unlock()
		return s.checkpoints.needed
	}
	needed := loadNeeded()
	expected := slices.Clone(needed.checkpoints)
	s.mu.Lock()
	for _, seg := range s.segments {
		if seg.start >= needed.from {
			expected = append(expected, seg.name())
		}
	}
	s.mu.Unlock()
	names, err := s.opts.FS.List()
	if err != nil || loadNeeded() != needed {
		return ""
	}
	for _, name := range expected {
		if _, found := slices.BinarySearch(names, name); !found {
			return name
		}
	}
	return ""
}

// beginRebuild restores the small files of a damaged store, and starts the segment from which the new journal begins.
// It returns that segment's offset.
func (s *Store) beginRebuild() (start uint64, err error) {
	if s.opts.RestoreDirectory != nil {
		if err := s.opts.RestoreDirectory(); err != nil {
			return 0, err
		}
	}
	s.condition.mu.Lock()
	defer s.condition.mu.Unlock()
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	switch id, err := readID(s.opts.FS); {
	case err == nil && id != s.bounds.directory:
		return 0, errors.New("the data directory now holds another store: move that away")
	case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrCorrupt):
		return 0, err
	}
	// The bounds come first, so that a directory that has lost its segments cannot pass for an empty one.
	if err := s.bounds.write(s.opts.FS); err != nil {
		return 0, err
	}
	if err := cmp.Or(writeID(s.opts.FS, s.bounds.directory), s.openIdentity()); err != nil {
		return 0, err
	}
	if text := s.condition.text; text != "" {
		if err := writeCondition(s.opts.FS, text); err != nil {
			return 0, err
		}
	}
	closeAll(s.syncer.takeRetired())
	return s.rotate()
}

// finishRebuild makes the given files the store, resumes commits, and removes all earlier files.
func (s *Store) finishRebuild(files *neededFiles) error {
	sy := &s.syncer
	sy.syncMu.Lock()
	defer sy.syncMu.Unlock()
	s.mu.Lock()
	file, end, position, err := s.file, s.end, s.position, s.failed.err
	s.mu.Unlock()
	retired := sy.takeRetired()
	defer closeAll(retired)
	if err := cmp.Or(err, s.syncFiles(retired, file)); err != nil {
		return err
	}
	bounds := journalBounds{directory: s.bounds.directory, start: files.from, end: end}
	if err := bounds.write(s.opts.FS); err != nil {
		return err
	}
	s.bounds = bounds
	s.checkpoints.setNeeded(files)
	s.mu.Lock()
	s.segments = slices.DeleteFunc(s.segments, func(seg segment) bool { return seg.start < files.from })
	sy.durable.Store(end)
	sy.damaged.Store(false)
	s.reader.Commit(position)
	s.commitWritten(s.reader)
	s.mu.Unlock()
	sy.wake() // The syncer reserves space, and then lets the node accept writes.
	s.opts.Logger.Warn("store rebuilt from memory; no data was lost")
	names, err := s.opts.FS.List()
	if err != nil {
		return err
	}
	marked := splitAtMarks(names, bounds)
	if err := removeDurably(s.opts.FS, marked.void); err != nil {
		return err
	}
	return removeDurably(s.opts.FS, marked.marks)
}

// markedFiles divides the files of a directory according to its marks.
type markedFiles struct {
	valid, void, marks []string
	// damagedAt is where the journal ended when the store became damaged, or notDamaged if it has been rebuilt.
	damagedAt uint64
}

const notDamaged = math.MaxUint64

// splitAtMarks finds the files that a rebuild has left behind. A mark before the end of the bounds is from a rebuild
// that has taken effect, and voids all files before the bounds. Any other mark voids the checkpoints after it.
func splitAtMarks(names []string, bounds journalBounds) markedFiles {
	files, rebuilt := markedFiles{damagedAt: notDamaged}, false
	for _, name := range names {
		if offset, ok := parseOffsetName(markPattern, name); ok && offset < bounds.end {
			files.marks, rebuilt = append(files.marks, name), true
		} else if ok {
			files.marks, files.damagedAt = append(files.marks, name), min(files.damagedAt, offset)
		}
	}
	for _, name := range names {
		start, isSegment := parseOffsetName(segmentPattern, name)
		switch id, isCheckpoint := parseCheckpointName(name); {
		case isCheckpoint && (id.offset > files.damagedAt || rebuilt && id.offset <= bounds.start),
			isSegment && rebuilt && start < bounds.start:
			files.void = append(files.void, name)
		case !slices.Contains(files.marks, name):
			files.valid = append(files.valid, name)
		}
	}
	return files
}

// parseOffsetName returns the offset in the name of a segment or a mark.
func parseOffsetName(pattern, name string) (offset uint64, ok bool) {
	_, err := fmt.Sscanf(name, pattern, &offset)
	return offset, err == nil && fmt.Sprintf(pattern, offset) == name
}

func removeDurably(dir vfs.FS, names []string) error {
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		if err := dir.Remove(name); err != nil {
			return err
		}
	}
	return dir.SyncDir()
}

// settleMarks records in the condition file whether a failed sync has cost acknowledged writes, and then removes the
// marks and what they void. The journal must have been loaded from files.valid.
func (l *loader) settleMarks(files markedFiles) error {
	if files.damagedAt != notDamaged && l.end < files.damagedAt && strings.HasPrefix(l.conditionText, unsyncedPrefix) {
		l.conditionText = lostTailText
		if err := writeCondition(l.opts.FS, l.conditionText); err != nil {
			return err
		}
	}
	if err := removeDurably(l.opts.FS, files.void); err != nil {
		return err
	}
	return removeDurably(l.opts.FS, files.marks)
}
