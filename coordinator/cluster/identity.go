package cluster

import (
	"crypto/rand"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/consensus/wal"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// identity identifies the node. With a directory it outlives the process.
type identity struct {
	ID     string `json:"id"`      // 40 hexadecimal digits
	RaftID uint64 `json:"raft_id"` // of its replica of the catalog; a new log gets a new one
	// Cluster is the identity with which its cluster was founded. The data of shards is of that, also if the log is
	// lost. Recoveries is how often it was recovered since, Shards how many it has.
	Cluster    string `json:"cluster,omitempty"`
	Recoveries int    `json:"recoveries,omitempty"`
	Shards     int    `json:"shards,omitempty"`
}

const (
	identityFile = "node.json"
	logDir       = "log"
)

// newRaftID returns a random number for a new log.
func newRaftID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:])                         // never fails: it ends the process instead
	return binary.LittleEndian.Uint64(b[:])>>1 | 1 // not 0, nor one of raft's own
}

// newID returns 40 random hexadecimal digits.
func newID() string {
	var b [20]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// passing returns the identity of a node without a directory. It depends on the names only, so that the node
// has it again after a restart.
func ephemeralIdentity(cluster, name string) identity {
	sum := sha1.Sum([]byte("troupe node\x00" + cluster + "\x00" + name))
	return identity{ID: hex.EncodeToString(sum[:]), RaftID: newRaftID()}
}

// folder is the directory with a node's identity and log. Its zero value is memory.
type nodeDir struct {
	dir  string
	lock *vfs.OS // locked, so that no other process can use the directory
	log  *wal.Log
	// forgets: the next process is to begin without the log.
	dropLogOnClose atomic.Bool
}

// open returns the node's identity and its log. A log is only continued under the raft id that it was written
// under, as it has votes and acknowledgements.
func openNodeDir(o *Options) (id identity, h *nodeDir, err error) {
	if o.Dir == "" {
		h = &nodeDir{}
		h.log, err = wal.Open(vfs.NewMemory(), wal.Options{})
		return ephemeralIdentity(o.Cluster, o.Name), h, err
	}
	h = &nodeDir{dir: o.Dir}
	h.lock, err = vfs.OpenOS(filepath.Join(o.Dir, logDir))
	if errors.Is(err, vfs.ErrInUse) {
		return id, nil, fmt.Errorf("--dir %s is in use by another node: give each node its own --dir", o.Dir)
	}
	if err != nil {
		return id, nil, fmt.Errorf("--dir %s: %w", o.Dir, err)
	}
	if h.log, err = wal.Open(h.lock, wal.Options{}); err != nil {
		h.close()
		return id, nil, fmt.Errorf("the log in %s does not read (%w): move that folder away, and the node joins with a new log",
			filepath.Join(o.Dir, logDir), err)
	}
	if id, err = h.loadIdentity(o.Disk != nil && len(o.Disk.StoredShards()) > 0); err != nil {
		h.close()
		return id, nil, err
	}
	return id, h, nil
}

// identity reads the node's identity, or makes a new one, unless there is data of shards, which has an owner.
func (h *nodeDir) loadIdentity(hasData bool) (identity, error) {
	id, err := readIdentity(h.dir)
	if err != nil {
		return id, fmt.Errorf("%s does not read (%w): move it away, and the node is a new one", filepath.Join(h.dir, identityFile), err)
	}
	if id.ID == "" && hasData {
		return id, fmt.Errorf("--dir %s has data, but %s is missing, which says whose it is: put it back there, or give this node another --dir",
			h.dir, identityFile)
	}
	if id.ID == "" {
		id.ID, id.RaftID = newID(), 0
	}
	if id.RaftID != 0 && len(h.log.Groups()) > 0 {
		return id, nil
	}
	return h.resetLog(id)
}

// renew gives the node a new raft id and an empty log, as promises under the old id are unknown or useless. It
// removes the log first, so that after a crash the old log is never continued under the new id.
func (h *nodeDir) resetLog(id identity) (identity, error) {
	for _, group := range h.log.Groups() {
		if err := h.log.Drop(group); err != nil {
			return id, fmt.Errorf("begin the node's log anew: %w", err)
		}
	}
	id.RaftID = newRaftID()
	if h.dir == "" {
		return id, nil
	}
	if err := writeIdentity(h.dir, id); err != nil {
		return id, fmt.Errorf("--dir %s: %w", h.dir, err)
	}
	return id, nil
}

// settle records the cluster that the node is in.
func (h *nodeDir) recordCluster(id *identity, cluster string, recoveries, shards int) error {
	if h.dir == "" || id.Cluster == cluster && id.Recoveries == recoveries {
		return nil
	}
	id.Cluster, id.Recoveries, id.Shards = cluster, recoveries, shards
	return writeIdentity(h.dir, *id)
}

func (h *nodeDir) close() (err error) {
	if h.log != nil {
		for _, group := range h.log.Groups() {
			if h.dropLogOnClose.Load() {
				err = errors.Join(err, h.log.Drop(group))
			}
		}
		if closed := h.log.Close(); !errors.Is(closed, wal.ErrClosed) {
			err = errors.Join(err, closed)
		}
	}
	if h.lock != nil {
		err = errors.Join(err, h.lock.Close())
	}
	return err
}

func readIdentity(dir string) (id identity, err error) {
	b, err := os.ReadFile(filepath.Join(dir, identityFile))
	if errors.Is(err, fs.ErrNotExist) {
		return id, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &id)
	}
	return id, err
}

// writeIdentity replaces the file, durably: a log must not outlive its identity.
func writeIdentity(dir string, id identity) error {
	b, err := json.Marshal(id)
	if err != nil {
		return err
	}
	name := filepath.Join(dir, identityFile)
	f, err := os.OpenFile(name+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(append(b, '\n'))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(name+".new", name); err != nil {
		return err
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
