package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/replication/replica"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// A node with a data directory also stores its replicas on disk, each in a directory named after the primary's
// incarnation. The files contain the replication link's frames, each written before it is acknowledged. The node reads
// the files after a graceful restart, and when it is promoted but no longer has the replica in memory.

// promotedMarker is the format string for the name of a marker file, which shows that a replica was promoted on this
// node. The argument is the position at which the log was cut.
const promotedMarker = "promoted-%d"

// replicaFiles holds the open files of one replica.
type replicaFiles struct {
	*persist.Spool
	fs *vfs.LockedDir
}

func replicaDir(dir string, primary topology.IncarnationID) string {
	return filepath.Join(dir, strconv.Itoa(int(primary)))
}

// StoredReplicas returns the incarnations whose replicas are stored in dir, which is a DiskOptions.Dir.
func StoredReplicas(disk vfs.Disk, dir string) (primaries []topology.IncarnationID) {
	if dir == "" {
		return nil
	}
	entries, _ := disk.ReadDir(dir) // an unreadable directory holds no usable replicas
	for _, e := range entries {
		if n, err := strconv.ParseUint(e.Name(), 10, 16); err == nil {
			primaries = append(primaries, topology.IncarnationID(n))
		}
	}
	return primaries
}

// replicaLoader rebuilds a replica from its files. It passes the frames through a state machine, as the link did,
// because the replica's own snapshots follow records that were received but not applied yet.
type replicaLoader struct {
	*standby.Loader
	log replica.Machine
}

// load handles the next frame of the files.
func (l *replicaLoader) load(frame []byte) error {
	records, isRecords := standby.ParseRecords(frame)
	position, rewritten, isSaved := standby.ParseSaved(frame)
	switch {
	case len(frame) == 0:
		return errFrame
	case isRecords:
		l.log.ReceiveRecords(records.Data, records.End)
		l.log.Commit(records.Committed)
	case isSaved:
		if err := l.applyUpTo(position); err != nil {
			return err
		}
		if rewritten { // The frames that were still queued follow again.
			l.log = replica.Machine{}
			l.log.ReceiveRecords(nil, position)
			l.log.Commit(position)
		}
		return l.Apply(frame)
	case frame[0] < frameGetInventory:
		l.log.Receive(replica.Frame, frame)
	case frame[0] == frameReset:
		err := l.applyUpTo(l.log.Stored()) // The loader's limit may be among the queued records.
		l.log = replica.Machine{}
		l.Reset()
		return err
	case frame[0] == frameSwitchedOver && len(frame) == switchedOverBytes:
		field := func(i int) uint64 { return binary.LittleEndian.Uint64(frame[1+8*i:]) }
		l.log.Release(int(field(0)), field(1), field(2))
	}
	return l.applyUpTo(0)
}

// applyUpTo applies everything that is known to be committed, and at least the records up to position.
func (l *replicaLoader) applyUpTo(position uint64) (err error) {
	for l.log.Commit(position); err == nil && l.log.Next() != nil; {
		switch e := l.log.Pop(); e.Kind {
		case replica.Records:
			err = l.ApplyRecords(e.Data, e.Position)
		case replica.Frame:
			err = l.Apply(e.Data)
		case replica.Release:
			err = l.MarkHandedOff(e.Shard, e.Epoch)
		}
	}
	return err
}

// openFiles loads the replica in the directory at path, creating the directory if necessary. It applies the records
// that are known to be committed, except those after position until, unless that is 0.
func openFiles(disk vfs.Disk, path string, until uint64) (*replicaFiles, *replicaLoader, error) {
	dir, err := vfs.LockDir(disk, path)
	if err != nil {
		return nil, nil, err
	}
	l := &replicaLoader{Loader: standby.NewLoader(shard.Makers(), until)}
	spool, err := persist.OpenSpool(dir, func(piece []byte) error {
		for frame := range splitFrames(piece) {
			if err := l.load(frame); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		l.IntoStandby().Close()
		return nil, nil, errors.Join(fmt.Errorf("load replica from %s: %w", path, err), dir.Close())
	}
	return &replicaFiles{spool, dir}, l, nil
}

// loadFiles is like openFiles, but also applies the records that are not known to be committed. It fails unless the
// files reach the position required.
func loadFiles(disk vfs.Disk, path string, until, required uint64) (*replicaFiles, *replicaLoader, error) {
	f, l, err := openFiles(disk, path, until)
	if err != nil {
		return nil, nil, err
	}
	if err = l.applyUpTo(l.log.Stored()); err == nil && l.Position() < required {
		err = fmt.Errorf("log ends at position %d, expected %d", l.Position(), required)
	}
	if err != nil {
		l.IntoStandby().Close()
		return nil, nil, errors.Join(fmt.Errorf("load replica from %s: %w", path, err), f.close())
	}
	return f, l, nil
}

// newFiles replaces the contents of the directory at path with empty replica files.
func newFiles(disk vfs.Disk, path string) (*replicaFiles, error) {
	if err := disk.RemoveAll(path); err != nil {
		return nil, err
	}
	f, l, err := loadFiles(disk, path, 0, 0)
	if err == nil {
		l.IntoStandby().Close()
	}
	return f, err
}

// appendFrame writes one frame with its length prefix.
func (f *replicaFiles) appendFrame(frame []byte) error {
	return f.Append(binary.LittleEndian.AppendUint32(nil, uint32(len(frame))), frame)
}

// rewritePrologue returns the frames that a rewrite of a replica's files starts with: the applied position, and the
// frames that still wait for their commit. They must be written as one piece, because the first makes the loader
// discard the earlier copies of the others.
func rewritePrologue(s *standby.Standby, log *replica.Machine) (frames []byte) {
	add := func(head, body []byte) {
		frames = binary.LittleEndian.AppendUint32(frames, uint32(len(head)+len(body)))
		frames = append(append(frames, head...), body...)
	}
	add(s.PositionFrame(), nil)
	for _, e := range log.Uncommitted() {
		switch e.Kind {
		case replica.Records:
			add(standby.AppendRecordsHeader(nil, e.Position, log.Committed()), e.Data)
		case replica.Frame:
			add(nil, e.Data)
		}
	}
	return frames
}

// close syncs and closes the files. f may be nil.
func (f *replicaFiles) close() error {
	if f == nil {
		return nil
	}
	return errors.Join(f.Close(), f.fs.Close())
}

// closePromoted records that the replica was promoted at the given log position, and closes the files. f may be nil.
func (f *replicaFiles) closePromoted(position uint64) error {
	if f == nil {
		return nil
	}
	marker, err := f.fs.Create(fmt.Sprintf(promotedMarker, position))
	if err == nil {
		err = errors.Join(marker.Close(), f.fs.SyncDir())
	}
	return errors.Join(err, f.close())
}

// promotedAt reports whether the replica in the directory at path was promoted, and at which log position; see
// closePromoted.
func promotedAt(disk vfs.Disk, path string) (position uint64, promoted bool) {
	entries, _ := disk.ReadDir(path) // loadFiles reports any error
	promoted = slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, err := fmt.Sscanf(e.Name(), promotedMarker, &position)
		return err == nil
	})
	return position, promoted
}

// LoadSwitchedOver loads the shards that primary switched over to a previous incarnation of this node. It reads them
// from the replica files in dir. epochs maps each shard to its epoch after the switchover.
func LoadSwitchedOver(
	disk vfs.Disk, dir string, primary topology.IncarnationID, epochs map[int]uint64,
) (map[int]replay.Shard, error) {
	if !slices.Contains(StoredReplicas(disk, dir), primary) {
		return nil, nil
	}
	f, l, err := loadFiles(disk, replicaDir(dir, primary), 0, 0)
	if err != nil {
		return nil, err
	}
	state, err := l.Finish()
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	defer state.Close()
	found := map[int]replay.Shard{}
	for _, from := range []map[int]replay.Shard{state.HandedOff, state.Shards} {
		for n, epoch := range epochs { // iteration order does not matter
			if s, ok := from[n]; ok && s.Epoch != 0 && s.Epoch == epoch-1 && found[n].KS == nil {
				found[n] = replay.Shard{Epoch: epoch, KS: s.KS}
				delete(from, n)
			}
		}
	}
	return found, f.close()
}

// BaseLoader reads the replica files to find the data that promoted shards had at promotion. It is needed if the node
// stopped before checkpointing those shards in its own data directory.
type BaseLoader struct {
	Files    vfs.Disk // DiskOptions.Files
	Dir      string   // DiskOptions.Dir
	Logger   *slog.Logger
	loaded   bool
	replicas []*replay.State
}

// Base returns the data of shard n as of epoch, or nil if no replica has it. The caller owns the result. It implements
// persist.Options.PromotedData. The first call loads all replicas.
func (b *BaseLoader) Base(n int, epoch uint64) *keyspace.Keyspace {
	if !b.loaded {
		b.loaded = true
		for _, primary := range StoredReplicas(b.Files, b.Dir) {
			if err := b.load(replicaDir(b.Dir, primary)); err != nil {
				b.Logger.Warn("cannot load replica from disk", "error", err)
			}
		}
	}
	var newest map[int]replay.Shard
	for _, state := range b.replicas {
		if s, ok := state.HandedOff[n]; ok && s.Epoch == epoch {
			delete(state.HandedOff, n)
			return s.KS
		}
		// Accept an older epoch, because later primaries may have failed before they opened the shard.
		if s, ok := state.Shards[n]; ok && s.Epoch <= epoch && (newest == nil || s.Epoch > newest[n].Epoch) {
			newest = state.Shards
		}
	}
	ks := newest[n].KS
	delete(newest, n)
	return ks
}

// load reads one replica. If the replica was not promoted on this node, load keeps only the shards that its primary
// handed off.
func (b *BaseLoader) load(path string) error {
	until, promoted := promotedAt(b.Files, path)
	f, l, err := loadFiles(b.Files, path, until, until)
	if err != nil {
		return err
	}
	state, err := l.Finish()
	if err == nil {
		if b.replicas = append(b.replicas, state); !promoted {
			(&replay.State{Shards: state.Shards}).Close()
			state.Shards = nil
		}
	}
	return errors.Join(err, f.close())
}

// Close frees the data that Base has not returned. A later call of Base loads the replicas again.
func (b *BaseLoader) Close() {
	for _, state := range b.replicas {
		state.Close()
	}
	b.replicas, b.loaded = nil, false
}
