package dump

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Spool stores the contents of all shards in a temporary file, as operations for a keyspace.Import, so that only one
// shard at a time needs to be in memory.
type Spool struct {
	file  vfs.Handle
	slots *topology.Slots

	mu      sync.Mutex
	size    int64
	extents [][]extent // indexed by shard
}

type extent struct {
	offset int64
	length int
}

// TempFile returns an unlinked file, which disappears when it is closed or the process exits. The file is created in
// dir, or in the system's temporary directory if that fails.
func TempFile(disk vfs.Disk, dir string) (vfs.Handle, error) {
	const pattern = "troupe-snapshot-*"
	f, err := disk.CreateTemp(dir, pattern)
	if err != nil {
		if f, _ = disk.CreateTemp("", pattern); f == nil {
			return nil, err
		}
	}
	if err := disk.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// NewSpool returns an empty spool, backed by a TempFile, for a cluster with the given shards.
func NewSpool(disk vfs.Disk, dir string, slots *topology.Slots) (*Spool, error) {
	f, err := TempFile(disk, dir)
	if err != nil {
		return nil, err
	}
	return &Spool{file: f, slots: slots, extents: make([][]extent, slots.Shards())}, nil
}

// Add appends operations for a shard. It is safe for concurrent use.
func (s *Spool) Add(index int, ops []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index >= len(s.extents) {
		return fmt.Errorf("no such shard: %d", index)
	}
	offset := s.size
	n, err := s.file.Write(ops)
	s.size += int64(n)
	if err != nil {
		return err
	}
	s.extents[index] = append(s.extents[index], extent{offset, n})
	return nil
}

// Shards returns the number of shards.
func (s *Spool) Shards() int { return s.slots.Shards() }

// Size returns the number of bytes added.
func (s *Spool) Size() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

// WithShard rebuilds a shard's keyspace and passes it to f. Call it only after the last Add. The keyspace is valid only
// during the call, and its clock is 0 so that no key counts as expired.
func (s *Spool) WithShard(ctx context.Context, index int, f func(*keyspace.Keyspace) error) error {
	first, count := s.slots.Range(index)
	ks := keyspace.New(first, count, rand.Uint64())
	defer ks.Close()
	importer := keyspace.NewImport(ks, shard.Makers())
	var ops []byte
	for _, ext := range s.extents[index] {
		ops = slices.Grow(ops[:0], ext.length)[:ext.length]
		if _, err := s.file.ReadAt(ops, ext.offset); err != nil {
			return err
		}
		if err := cmp.Or(importer.Apply(ops), context.Cause(ctx)); err != nil {
			return err
		}
	}
	importer.Finish()
	return f(ks)
}

// Close removes the file.
func (s *Spool) Close() { s.file.Close() }
