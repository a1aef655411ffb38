package dump

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Stored describes a snapshot file on disk.
type Stored struct {
	Path     string
	Modified time.Time
	Slots    *SlotSet // the slots of a partial snapshot, or nil
	// Newer is set by File.Unloaded if the file holds a later state of the snapshot that the cluster loaded.
	Newer bool

	stamp      string
	lineage    Lineage // nil if the file cannot be read
	fromTroupe bool    // saved by a Troupe node
	empty      bool    // a valid RDB file without keys, functions or indexes
}

// stamp returns a fingerprint that changes when the file is modified or replaced.
func stamp(info fs.FileInfo) string {
	return fmt.Sprintf("%d-%d", info.Size(), info.ModTime().UnixNano())
}

const (
	// headerBytes is how much of a file is read to describe it.
	headerBytes = 16 << 10
	// checksumBytes is the length of the checksum that ends an RDB file.
	checksumBytes = 8
)

// describe reads the header of a file. If the file has no lineage, for example because Redis wrote it, a lineage is
// derived from its content. Copies of the file in several directories are then recognized as the same snapshot.
func describe(disk vfs.Disk, path string, info fs.FileInfo) Stored {
	s := Stored{Path: path, Modified: info.ModTime(), stamp: stamp(info)}
	if !info.Mode().IsRegular() {
		return s
	}
	f, err := vfs.Open(disk, path)
	if err != nil {
		return s
	}
	defer f.Close()
	header, checksum := make([]byte, min(headerBytes, info.Size())), make([]byte, min(checksumBytes, info.Size()))
	if _, err := io.ReadFull(f, header); err != nil {
		return s
	}
	if _, err := f.ReadAt(checksum, info.Size()-int64(len(checksum))); err != nil {
		return s
	}
	summary, err := readHeader(bytes.NewReader(header))
	s.Slots = PartialSlots(summary)
	s.empty = err == nil && summary.Keys+len(summary.Libraries)+summary.Definitions.Len() == 0
	s.lineage = ParseLineage(summary.Properties[lineageProperty])
	if s.fromTroupe = s.lineage != nil; !s.fromTroupe {
		sum := sha256.Sum256(fmt.Appendf(append(header, checksum...), "%d", info.Size()))
		s.lineage = Lineage{{Run: fmt.Sprintf("%x", sum[:8])}}
	}
	return s
}

// readHeader decodes the start of an RDB file. If the file is longer, it fails at the end of header. By then it has
// read the auxiliary fields that describe the file, which come first.
func readHeader(header io.Reader) (*rdb.Summary, error) {
	return rdb.Read(header, rdb.Options{
		Config: engine.DefaultConfig(), Shards: 1, Shard: func(uint16) int { return 0 },
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops[:0], nil },
	})
}

// obsolete reports whether the file can be replaced by data with the given lineage without losing anything. That is the
// case if the data supersedes the file, or if it is an empty file from an unrelated Troupe cluster. A newer empty file
// with a related lineage is not obsolete, because it records that the keys were deleted.
func (s *Stored) obsolete(current Lineage) bool {
	return current.Supersedes(s.lineage) || s.empty && s.fromTroupe && !current.related(s.lineage)
}
