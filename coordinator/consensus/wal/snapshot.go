package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	snapshotMagic = "troupe snapshot 1\n"
	tempPrefix    = "snapshot.tmp-"
)

func snapshotName(id uint64, s *Snapshot) string {
	return fmt.Sprintf("%016x-%016x-%016x.snapshot", id, s.Index, s.Term)
}

// snapshotHeader returns the header that precedes the data in a snapshot file.
func snapshotHeader(id uint64, s *Snapshot) []byte {
	head := []byte(snapshotMagic)
	for _, v := range []uint64{id, s.Index, s.Term, uint64(len(s.Data))} {
		head = binary.LittleEndian.AppendUint64(head, v)
	}
	crc := crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, s.Data)
	return binary.LittleEndian.AppendUint32(head, crc)
}

// writeSnapshot durably writes a snapshot file. It must be called before a record refers to the file.
func writeSnapshot(fs vfs.FS, id uint64, s *Snapshot) error {
	tempName := fmt.Sprintf("%s%016x", tempPrefix, id)
	err := vfs.WriteAtomic(fs, snapshotName(id, s), tempName, vfs.Contents(snapshotHeader(id, s), s.Data))
	if err != nil {
		return fmt.Errorf("wal: snapshot: %w", err)
	}
	return nil
}

// readSnapshot reads and verifies a snapshot's data.
func readSnapshot(fs vfs.FS, id uint64, s *Snapshot) ([]byte, error) {
	name := snapshotName(id, s)
	b, err := fs.ReadFile(name)
	if err != nil {
		return nil, corrupt("snapshot %s: %v", name, err)
	}
	n := len(snapshotHeader(id, &Snapshot{}))
	if len(b) < n {
		return nil, corrupt("snapshot %s: truncated to %d bytes", name, len(b))
	}
	stored := Snapshot{Index: s.Index, Term: s.Term, Data: b[n:]}
	if string(snapshotHeader(id, &stored)) != string(b[:n]) {
		return nil, corrupt("snapshot %s: checksum mismatch", name)
	}
	return stored.Data, nil
}
