package persist

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// boundsName is the name of the file that holds a directory's journalBounds.
	boundsName = "bounds"
	// boundsBytes is the size of that file: three numbers and a checksum.
	boundsBytes = 3*8 + 4
)

// journalBounds is a range of offsets that the journal must cover. Without it, a journal that has lost its first or
// last segments would look like a shorter one that is intact.
//
// Invariant: the bounds on disk never claim more than would survive a power failure. They grow only after a sync, and
// they shrink or are removed before the journal shrinks.
type journalBounds struct {
	// directory is the directory's ID, or 0 if no bounds are known. It is stored because a directory is renamed while
	// its Store is open, so a write just before SwitchDirectory can land in the directory that replaces it.
	directory  uint64
	start, end uint64
}

func (b journalBounds) encode() (data []byte) {
	for _, n := range []uint64{b.directory, b.start, b.end} {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	return binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
}

func (b journalBounds) write(fs vfs.FS) error {
	return vfs.WriteAtomic(fs, boundsName, boundsName+tempSuffix, vfs.Contents(b.encode()))
}

// readBounds returns the bounds of the directory that has the named files, or the zero value if it has none. id is
// the directory's ID, or 0 if that is unknown.
func readBounds(fs vfs.FS, names []string, id uint64) (journalBounds, error) {
	if !slices.Contains(names, boundsName) {
		return journalBounds{}, nil
	}
	data, err := fs.ReadFile(boundsName)
	if err != nil {
		return journalBounds{}, err
	}
	if len(data) != boundsBytes {
		return journalBounds{}, corrupt(boundsName, 0, "wrong size")
	}
	number := binary.LittleEndian.Uint64
	b := journalBounds{directory: number(data), start: number(data[8:]), end: number(data[16:])}
	if !bytes.Equal(data, b.encode()) {
		return journalBounds{}, corrupt(boundsName, 0, "wrong checksum")
	}
	if id != 0 && id != b.directory {
		return journalBounds{}, nil
	}
	return b, nil
}

// check returns ErrCorrupt unless the segments, which are readable up to the offset end, cover the bounds.
func (b journalBounds) check(segments []segment, end uint64) error {
	switch {
	case b.directory == 0:
	case len(segments) == 0:
		return fmt.Errorf("the journal is %w: all of its segments (*.log) are missing", ErrCorrupt)
	case segments[0].start > b.start:
		return fmt.Errorf("the journal is %w: the segment %s is missing", ErrCorrupt, segment{start: b.start}.name())
	case end < b.end:
		return fmt.Errorf("the journal is %w: it ends at offset %d, but had been synced up to %d, so %s is "+
			"truncated or a later segment is missing", ErrCorrupt, end, b.end, segments[len(segments)-1].name())
	}
	return nil
}

// extendBounds extends the bounds to the durable offset, unless they already end after the given offset. The caller
// must hold s.syncer.syncMu. A failure does not fail the sync, because the earlier bounds remain true and the next sync
// tries again.
func (s *Store) extendBounds(offset uint64) {
	next := s.bounds
	next.end = s.syncer.durable.Load()
	if s.bounds.end > offset || next == s.bounds || s.Damaged() {
		return
	}
	if err := next.write(s.opts.FS); err != nil {
		s.opts.Logger.Debug("cannot record the bounds of the journal", "error", err)
		return
	}
	s.bounds = next
}

// shrinkBounds records that the segments before the offset start are about to be removed.
func (s *Store) shrinkBounds(start uint64) error {
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	s.bounds.start = start
	return s.bounds.write(s.opts.FS)
}

// assertBounds panics unless the durable part of the journal covers the bounds, as Open will require.
func (s *Store) assertBounds() {
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.bounds.check(s.segments, s.syncer.durable.Load()); err != nil {
		panic(fmt.Sprintf("persist: the bounds claim too much: %v", err))
	}
}
