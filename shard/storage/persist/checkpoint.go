package persist

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	checkpointSuffix = ".checkpoint"
	tempSuffix       = ".new"
)

// checkpointMeta describes the shard stored in a checkpoint. It is written twice: the first frame sets only the fields
// up to Time, and the last frame sets all fields.
type checkpointMeta struct {
	Shard, First, Slots int
	Seed                uint64
	Epoch               uint64
	Time                int64  // the shard's time in Unix milliseconds
	Position            uint64 // log position at which the checkpoint is consistent
	Offset              uint64 // end of the journal at that moment
	Keys                int
}

func (m *checkpointMeta) encode() (b []byte) {
	for _, n := range []uint64{
		uint64(m.Shard), uint64(m.First), uint64(m.Slots), m.Seed, m.Epoch, uint64(m.Time), m.Position, m.Offset,
		uint64(m.Keys),
	} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return b
}

func (m *checkpointMeta) decode(b []byte) bool {
	var n [9]uint64
	if len(b) != 8*len(n) {
		return false
	}
	for i := range n {
		n[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	if n[0] >= slot.Count || n[1] > slot.Count || n[2] == 0 || n[2] > slot.Count-n[1] {
		return false
	}
	*m = checkpointMeta{int(n[0]), int(n[1]), int(n[2]), n[3], n[4], int64(n[5]), n[6], n[7], int(n[8])}
	return true
}

// checkpointID is what the name of a checkpoint's file says about it; see checkpointMeta.
type checkpointID struct {
	shard            int
	position, offset uint64
}

const checkpointPattern = "%04d-%016x-%016x" + checkpointSuffix

func (m *checkpointMeta) id() checkpointID { return checkpointID{m.Shard, m.Position, m.Offset} }

func (id checkpointID) name() string {
	return fmt.Sprintf(checkpointPattern, id.shard, id.position, id.offset)
}

func parseCheckpointName(name string) (id checkpointID, ok bool) {
	_, err := fmt.Sscanf(name, checkpointPattern, &id.shard, &id.position, &id.offset)
	return id, err == nil && id.name() == name
}

// checkpoint writes a checkpoint of a shard to a temporary file. The checkpoint takes effect only when publish renames
// the file. The error is shard.ErrShardMoved if the shard is not on this node.
func (s *Store) checkpoint(
	ctx context.Context, h *shard.Handle, commandCount func() uint64,
) (meta checkpointMeta, size int64, err error) {
	for {
		// A split invalidates the snapshot, although the shard stays here and still needs a checkpoint.
		meta, size, err = s.tryCheckpoint(ctx, h, commandCount)
		if !errors.Is(err, shard.ErrShardMoved) || h.State().Closed {
			return meta, size, err
		}
	}
}

func (s *Store) tryCheckpoint(
	ctx context.Context, h *shard.Handle, commandCount func() uint64,
) (meta checkpointMeta, size int64, err error) {
	name := tempName(h.Index)
	f, err := s.opts.FS.Create(name)
	if err != nil {
		return meta, 0, err
	}
	w := &checkpointFile{File: f}
	opts := shard.SnapshotOptions{CommandCount: commandCount}
	healthyCtx, cancel := s.syncer.untilSyncFails(ctx)
	defer cancel()
	if meta, err = w.writeShard(healthyCtx, h, opts, s.offset); errors.Is(err, context.Canceled) && ctx.Err() == nil {
		err = ErrSyncFailed
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		// A checkpoint must not be ahead of the durable journal, because after a power loss the other shards recover
		// only to the end of the journal.
		err = s.syncTo(meta.Offset)
	}
	if err != nil {
		_ = s.opts.FS.Remove(name)
		return meta, 0, err
	}
	return meta, w.size, nil
}

func tempName(shard int) string { return fmt.Sprintf("%04d%s", shard, tempSuffix) }

// publish renames checkpoints from their temporary to their final names, so that they supersede the previous
// checkpoints. It returns the final names.
func publish(fs vfs.FS, checkpoints ...checkpointMeta) (names []string, err error) {
	for _, meta := range checkpoints {
		names = append(names, meta.id().name())
		if err := fs.Rename(tempName(meta.Shard), names[len(names)-1]); err != nil {
			return nil, err
		}
	}
	return names, fs.SyncDir()
}

// syncTo makes the journal durable up to offset.
func (s *Store) syncTo(offset uint64) error {
	for s.syncer.durable.Load() < offset {
		if err := s.Sync(); err != nil {
			return err
		}
	}
	return nil
}

// checkpointFile is a checkpoint that is being written.
type checkpointFile struct {
	vfs.File
	frames uint64
	flag   uint64 // stored in each frame's durable field: 0 or repairedFlag
	size   int64
	buf    []byte
}

func (w *checkpointFile) write(body []byte) error {
	w.frames++
	w.buf = appendFrame(w.buf[:0], w.frames, w.flag, body)
	n, err := w.Write(w.buf)
	w.size += int64(n)
	return err
}

// writeShard writes a snapshot of the shard. offset returns the current end of the journal.
func (w *checkpointFile) writeShard(
	ctx context.Context, h *shard.Handle, opts shard.SnapshotOptions, offset func() uint64,
) (meta checkpointMeta, err error) {
	meta.Shard = h.Index
	opts.Begin = func(state shard.State) error {
		meta.First, meta.Slots, meta.Seed = state.FirstSlot, state.Slots, state.Seed
		meta.Epoch, meta.Time = state.Epoch, state.Time
		if _, err := w.Write([]byte(checkpointMagic)); err != nil {
			return err
		}
		return w.write(meta.encode())
	}
	var last []byte
	opts.Write = w.write
	opts.OnConsistent = func(finalOps []byte, at shard.SnapshotPoint) {
		last, meta.Epoch, meta.Time, meta.Keys = finalOps, at.State.Epoch, at.State.Time, at.State.Keys
		meta.Position, meta.Offset = at.Position, offset()
	}
	err = h.Snapshot(ctx, opts)
	if err == nil && len(last) > 0 {
		err = w.write(last)
	}
	if err == nil {
		err = w.write(nil) // an empty frame precedes the final one
	}
	if err == nil {
		err = w.write(meta.encode())
	}
	return meta, err
}

// removeOldCheckpoints removes all checkpoints except those in keep.
func (s *Store) removeOldCheckpoints(keep []string) error {
	names, err := s.opts.FS.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, ok := parseCheckpointName(name); ok && !slices.Contains(keep, name) {
			if err := s.opts.FS.Remove(name); err != nil {
				return err
			}
		}
	}
	return s.opts.FS.SyncDir()
}
