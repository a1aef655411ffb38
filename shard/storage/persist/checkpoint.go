package persist

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/framing"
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

// role says in which capacity a node holds a shard. It is a letter in the name of the shard's checkpoint.
// roleReleased must be the lowest value; see checkpointID.compare.
type role rune

const (
	rolePrimary  role = 'p'
	roleReplica  role = 'r'
	roleReleased role = 'b' // the base for another log
)

// checkpointKey identifies a copy of a shard. A checkpoint supersedes the earlier ones with the same key.
type checkpointKey struct {
	shard int
	role  role
	log   topology.IncarnationID
}

// checkpointID is what the name of a checkpoint's file says about it; see checkpointMeta.
type checkpointID struct {
	checkpointKey
	position, offset uint64
}

const checkpointPattern = "%04d-%c%d-%016x-%016x" + checkpointSuffix

func (k checkpointKey) tempName() string {
	return fmt.Sprintf("%04d-%c%d%s", k.shard, k.role, k.log, tempSuffix)
}

func (id checkpointID) name() string {
	return fmt.Sprintf(checkpointPattern, id.shard, id.role, id.log, id.position, id.offset)
}

// compare orders checkpoints as Open must install them. A replica can apply records without writing an entry, so its
// checkpoints at one offset can differ in position, and those records can open a shard that another log has released.
func (id checkpointID) compare(other checkpointID) int {
	return cmp.Or(cmp.Compare(id.offset, other.offset), cmp.Compare(id.role, other.role),
		cmp.Compare(id.position, other.position), strings.Compare(id.name(), other.name()))
}

func parseCheckpointName(name string) (id checkpointID, ok bool) {
	_, err := fmt.Sscanf(name, checkpointPattern, &id.shard, &id.role, &id.log, &id.position, &id.offset)
	validRole := id.role == rolePrimary && id.log == OwnLog ||
		(id.role == roleReplica || id.role == roleReleased) && id.log != OwnLog
	return id, err == nil && validRole && id.name() == name
}

// checkpoint is a checkpoint in a temporary file. It takes effect only when publish renames the file.
type checkpoint struct {
	checkpointID
	keys int
	size int64
}

// checkpointShard writes a checkpoint of one of the node's own shards. The error is shard.ErrShardMoved if the shard is
// not on this node.
func (s *Store) checkpointShard(ctx context.Context, h *shard.Handle, commandCount func() uint64) (checkpoint, error) {
	write := func(ctx context.Context, w *checkpointFile) (checkpointMeta, error) {
		return w.writeShard(ctx, h, shard.SnapshotOptions{CommandCount: commandCount}, s.Offset)
	}
	for {
		// A split invalidates the snapshot, although the shard stays here and still needs a checkpoint.
		c, err := s.checkpoint(ctx, checkpointKey{h.Index, rolePrimary, OwnLog}, write)
		if !errors.Is(err, shard.ErrShardMoved) || h.State().Closed {
			return c, err
		}
	}
}

// checkpoint writes a checkpoint with the given function.
func (s *Store) checkpoint(
	ctx context.Context, key checkpointKey, write func(context.Context, *checkpointFile) (checkpointMeta, error),
) (checkpoint, error) {
	f, err := s.opts.FS.Create(key.tempName())
	if err != nil {
		return checkpoint{}, err
	}
	w := &checkpointFile{File: f}
	meta, err := write(ctx, w)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil && !s.checkpoints.rebuilding {
		// A checkpoint must not be ahead of the durable journal, because after a power loss the other shards recover
		// only to the end of the journal.
		err = s.SyncTo(meta.Offset)
	}
	if err != nil {
		_ = s.opts.FS.Remove(key.tempName())
		return checkpoint{}, err
	}
	return checkpoint{checkpointID{key, meta.Position, meta.Offset}, meta.Keys, w.size}, nil
}

// publish renames checkpoints from their temporary to their final names, so that they supersede the previous
// checkpoints. It returns the final names.
func publish(fs vfs.FS, checkpoints ...checkpoint) (names []string, err error) {
	for _, c := range checkpoints {
		names = append(names, c.name())
		if err := fs.Rename(c.tempName(), c.name()); err != nil {
			return nil, err
		}
	}
	return names, fs.SyncDir()
}

// SyncTo makes the journal durable up to offset.
func (s *Store) SyncTo(offset uint64) error {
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
	w.buf = framing.Append(w.buf[:0], w.frames, w.flag, body)
	n, err := w.Write(w.buf)
	w.size += int64(n)
	return err
}

// begin writes what precedes the operations.
func (w *checkpointFile) begin(meta *checkpointMeta) error {
	if _, err := w.Write([]byte(checkpointMagic)); err != nil {
		return err
	}
	return w.write(meta.encode())
}

// end writes what follows the operations: an empty frame, and the complete metadata.
func (w *checkpointFile) end(meta *checkpointMeta) error {
	if err := w.write(nil); err != nil {
		return err
	}
	return w.write(meta.encode())
}

// writeShard writes a snapshot of the shard. offset returns the current end of the journal.
func (w *checkpointFile) writeShard(
	ctx context.Context, h *shard.Handle, opts shard.SnapshotOptions, offset func() uint64,
) (meta checkpointMeta, err error) {
	meta.Shard = h.Index
	opts.Begin = func(state shard.State) error {
		meta.First, meta.Slots, meta.Seed = state.FirstSlot, state.Slots, state.Seed
		meta.Epoch, meta.Time = state.Epoch, state.Time
		return w.begin(&meta)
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
		err = w.end(&meta)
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
