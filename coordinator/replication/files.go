package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// A node with a disk keeps its copies there too, each in a folder named by the number of the owner's process. The files have the
// frames of the link, written before they are acknowledged. They are read when the node is back from a rest, and when it is to take
// over from a process whose copy is not in its memory any more.

// takenName is the file in a folder which says that this node has taken over from the process, and at which position of its log.
const promotedMarker = "promoted-%d"

// files are those of one copy.
type replicaFiles struct {
	*persist.Spool
	fs *vfs.OS
}

func replicaDir(dir string, primary topology.IncarnationID) string {
	return filepath.Join(dir, strconv.Itoa(int(primary)))
}

// Stored returns the processes of whose logs a Disk.Dir has copies.
func StoredReplicas(dir string) (all []topology.IncarnationID) {
	entries, _ := os.ReadDir(dir) // what cannot be read is no copy
	for _, e := range entries {
		if n, err := strconv.ParseUint(e.Name(), 10, 16); err == nil {
			all = append(all, topology.IncarnationID(n))
		}
	}
	return all
}

// loadFiles reads the copy in a folder, which it makes if there is none. until is that of standby.NewLoader.
func loadFiles(path string, until uint64) (*replicaFiles, *standby.Loader, error) {
	fs, err := vfs.OpenOS(path)
	if err != nil {
		return nil, nil, err
	}
	l := standby.NewLoader(shard.Makers(), until)
	spool, err := persist.OpenSpool(fs, func(piece []byte) error {
		for b := range splitFrames(piece) {
			if len(b) > 0 && b[0] == frameReset {
				l.Reset()
			} else if len(b) == switchedOverBytes && b[0] == frameSwitchedOver {
				l.MarkHandedOff(int(binary.LittleEndian.Uint32(b[1:])))
			} else if len(b) > 0 && b[0] < frameGetInventory {
				if err := l.Apply(b); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err == nil && until != 0 && l.Position() != until {
		err = errors.Join(fmt.Errorf("it has the log up to position %d, not %d", l.Position(), until), spool.Close())
	}
	if err != nil {
		l.Finish(nil, false).Close()
		return nil, nil, errors.Join(fmt.Errorf("the copy in %s: %w", path, err), fs.Close())
	}
	return &replicaFiles{spool, fs}, l, nil
}

// newFiles replaces what a folder has by files without frames.
func newFiles(path string) (*replicaFiles, error) {
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	f, l, err := loadFiles(path, 0)
	if err == nil {
		l.Finish(nil, false).Close()
	}
	return f, err
}

// add writes one frame.
func (f *replicaFiles) appendFrame(frame []byte) error {
	return f.Append(binary.LittleEndian.AppendUint32(nil, uint32(len(frame))), frame)
}

// close makes the files durable and closes them; f may be nil.
func (f *replicaFiles) close() error {
	if f == nil {
		return nil
	}
	return errors.Join(f.Close(), f.fs.Close())
}

// closeTaken is close for a copy that this node takes over at a position.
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

// takenAt returns the position that closeTaken has noted in a folder; false: it has not.
func promotedAt(path string) (position uint64, promoted bool) {
	entries, _ := os.ReadDir(path) // loadFiles tells of errors
	promoted = slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		_, err := fmt.Sscanf(e.Name(), promotedMarker, &position)
		return err == nil
	})
	return position, promoted
}

// Handed returns shards from the copy of a process in a Disk.Dir, which that has handed over to an earlier process of this node. These are
// their epochs since.
func LoadSwitchedOver(dir string, primary topology.IncarnationID, epochs map[int]uint64) (map[int]replay.Shard, error) {
	if !slices.Contains(StoredReplicas(dir), primary) {
		return nil, nil
	}
	f, l, err := loadFiles(replicaDir(dir, primary), 0)
	if err != nil {
		return nil, err
	}
	all, err := l.Finish(nil, true).Finish()
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	defer all.Close()
	found := map[int]replay.Shard{}
	for _, from := range []map[int]replay.Shard{all.HandedOff, all.Shards} {
		for n, epoch := range epochs { // the order has no effect
			if s, ok := from[n]; ok && s.Epoch != 0 && s.Epoch == epoch-1 && found[n].KS == nil {
				found[n] = replay.Shard{Epoch: epoch, KS: s.KS}
				delete(from, n)
			}
		}
	}
	return found, f.close()
}

// Origins finds the data with which a node has taken shards over, if its process has ended before that was among its own.
type BaseLoader struct {
	Dir      string // Disk.Dir
	Logger   *slog.Logger
	loaded   bool
	replicas []*replay.State
}

// Former is persist.Options.Former. The first call reads all copies.
func (b *BaseLoader) Base(n int, epoch uint64) *keyspace.Keyspace {
	if !b.loaded {
		b.loaded = true
		for _, primary := range StoredReplicas(b.Dir) {
			if err := b.load(replicaDir(b.Dir, primary)); err != nil {
				b.Logger.Warn("a copy on the disk cannot be read", "error", err)
			}
		}
	}
	var newest map[int]replay.Shard
	for _, c := range b.replicas {
		if s, ok := c.HandedOff[n]; ok && s.Epoch == epoch {
			delete(c.HandedOff, n)
			return s.KS
		}
		if s, ok := c.Shards[n]; ok && s.Epoch <= epoch && (newest == nil || s.Epoch > newest[n].Epoch) { // others may have ended before they opened it
			newest = c.Shards
		}
	}
	ks := newest[n].KS
	delete(newest, n)
	return ks
}

// load reads a copy. Only shards count that its owner has given away, unless this node has taken over from that.
func (b *BaseLoader) load(path string) error {
	until, promoted := promotedAt(path)
	f, l, err := loadFiles(path, until)
	if err != nil {
		return err
	}
	all, err := l.Finish(nil, true).Finish()
	if err == nil {
		if b.replicas = append(b.replicas, all); !promoted {
			(&replay.State{Shards: all.Shards}).Close()
			all.Shards = nil
		}
	}
	return errors.Join(err, f.close())
}

// Close frees what Former has not returned.
func (b *BaseLoader) Close() {
	for _, c := range b.replicas {
		c.Close()
	}
	b.replicas = nil
}
