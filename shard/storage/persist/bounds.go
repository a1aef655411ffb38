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
	// boundsName is the name of the file that holds a directory's logBounds.
	boundsName = "bounds"
	// boundsBytes is the size of that file: three numbers and a checksum.
	boundsBytes = 3*8 + 4
)

// logBounds is a range of positions that the log must cover. Without it, a log that has lost its first or last segments
// would look like a shorter log that is intact.
//
// Invariant: the bounds on disk never claim more than would survive a power failure. They grow only after a sync, and
// they shrink or are removed before the log shrinks.
type logBounds struct {
	// directory is the directory's ID, or 0 if no bounds are known. It is stored because a directory is renamed while
	// its Store is open, so a write just before SwitchDirectory can land in the directory that replaces it.
	directory  uint64
	start, end uint64
}

func (b logBounds) encode() (data []byte) {
	for _, n := range []uint64{b.directory, b.start, b.end} {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	return binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, castagnoli))
}

func (b logBounds) write(fs vfs.FS) error {
	return vfs.WriteAtomic(fs, boundsName, boundsName+tempSuffix, vfs.Contents(b.encode()))
}

// readBounds returns the bounds of the directory that has the named files, or the zero value if it has none.
func readBounds(fs vfs.FS, names []string) (logBounds, error) {
	if !slices.Contains(names, boundsName) || !slices.Contains(names, identityName) {
		return logBounds{}, nil
	}
	data, err := fs.ReadFile(boundsName)
	if err != nil {
		return logBounds{}, err
	}
	if len(data) != boundsBytes {
		return logBounds{}, corrupt(boundsName, 0, "wrong size")
	}
	number := binary.LittleEndian.Uint64
	b := logBounds{directory: number(data), start: number(data[8:]), end: number(data[16:])}
	if !bytes.Equal(data, b.encode()) {
		return logBounds{}, corrupt(boundsName, 0, "wrong checksum")
	}
	if id, err := fs.ReadFile(identityName); err != nil || !bytes.Equal(id, data[:8]) {
		return logBounds{}, err
	}
	return b, nil
}

// check returns ErrCorrupt unless the segments, which are readable up to position end, cover the bounds.
func (b logBounds) check(segments []segment, end uint64) error {
	switch {
	case b.directory == 0:
	case len(segments) == 0:
		return fmt.Errorf("the log is %w: all of its segments (*.log) are missing", ErrCorrupt)
	case segments[0].start > b.start:
		return fmt.Errorf("the log is %w: the segment %s is missing", ErrCorrupt, segment{start: b.start}.name())
	case end < b.end:
		return fmt.Errorf("the log is %w: it ends at position %d, but had been synced up to %d, so %s is truncated "+
			"or a later segment is missing", ErrCorrupt, end, b.end, segments[len(segments)-1].name())
	}
	return nil
}

// extendBounds extends the bounds to the durable position, unless they already end after the given position. The caller
// must hold s.syncer.syncMu. A failure does not fail the sync, because the earlier bounds remain true and the next sync
// tries again.
func (s *Store) extendBounds(position uint64) {
	next := s.bounds
	next.end = s.syncer.durable.Load()
	if s.bounds.end > position || next == s.bounds || s.syncer.syncFailed() {
		return
	}
	if err := next.write(s.opts.FS); err != nil {
		s.opts.Logger.Debug("cannot record the bounds of the log", "error", err)
		return
	}
	s.bounds = next
}

// shrinkBounds records that the segments before position start are about to be removed.
func (s *Store) shrinkBounds(start uint64) error {
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	s.bounds.start = start
	return s.bounds.write(s.opts.FS)
}
