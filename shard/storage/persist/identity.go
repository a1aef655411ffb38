package persist

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// identityName is the name of the file that holds a directory's random ID. The ID distinguishes a new, empty directory
// from the directory that originally held the node's data.
const identityName = "identity"

// loadOrCreateID returns the ID of the directory that has the named files, creating one if it has no data yet.
func loadOrCreateID(fs vfs.FS, names []string) (uint64, error) {
	if id, err := loadID(fs, names); id != 0 || err != nil {
		return id, err
	}
	id := newID()
	return id, writeID(fs, id)
}

// loadID is like loadOrCreateID, but returns 0 instead of creating an ID.
func loadID(fs vfs.FS, names []string) (uint64, error) {
	hasData := slices.ContainsFunc(names, func(name string) bool {
		_, isSegment := parseOffsetName(segmentPattern, name)
		return isSegment
	})
	switch {
	case slices.Contains(names, identityName):
		return readID(fs)
	case hasData:
		return 0, fmt.Errorf("the store is %w: the file %s is missing", ErrCorrupt, identityName)
	}
	return 0, nil
}

func newID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:])                      // never returns an error; it crashes the process instead
	return binary.LittleEndian.Uint64(b[:]) | 1 // the ID must not be 0
}

// encodeID returns the contents of the identity file: the ID, and its complement as a check.
func encodeID(id uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, id), ^id)
}

func readID(fs vfs.FS) (uint64, error) {
	b, err := fs.ReadFile(identityName)
	if err != nil {
		return 0, err
	}
	if len(b) < 8 || !bytes.Equal(b, encodeID(binary.LittleEndian.Uint64(b))) {
		return 0, corrupt(identityName, 0, "invalid ID")
	}
	return binary.LittleEndian.Uint64(b), nil
}

func writeID(fs vfs.FS, id uint64) error {
	return vfs.WriteAtomic(fs, identityName, identityName+tempSuffix, vfs.Contents(encodeID(id)))
}

// openIdentity keeps the identity file open, so that Verify can tell it from any file that replaces it. The caller must
// hold s.syncer.syncMu if s is already shared.
func (s *Store) openIdentity() error {
	f, err := s.opts.FS.Open(identityName)
	if err != nil {
		return err
	}
	if s.identity != nil {
		_ = s.identity.Close() // It was only read.
	}
	s.identity = f
	return nil
}
