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

// identity identifies the node. It survives restarts if the node has a directory.
type identity struct {
	ID     string `json:"id"`      // 40 hexadecimal digits
	RaftID uint64 `json:"raft_id"` // changes whenever the node starts a new Raft log
	// Cluster is the original ID of the node's cluster, which ties the shard data to that cluster even if the log is
	// lost. Recoveries is how many times the cluster has been recovered, and Shards is its number of shards.
	Cluster    string `json:"cluster,omitempty"`
	Recoveries int    `json:"recoveries,omitempty"`
	Shards     int    `json:"shards,omitempty"`
}

const (
	identityFile = "node.json"
	logDir       = "log"
)

// newRaftID returns a random Raft ID for a new log.
func newRaftID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:])                         // It never returns an error.
	return binary.LittleEndian.Uint64(b[:])>>1 | 1 // Avoid 0 and the IDs that raft reserves.
}

// newID returns 40 random hexadecimal digits.
func newID() string {
	var b [20]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// ephemeralIdentity returns the identity of a node that has no directory. The node ID depends only on the cluster and
// node names, so it is the same after a restart.
func ephemeralIdentity(cluster, name string) identity {
	sum := sha1.Sum([]byte("troupe node\x00" + cluster + "\x00" + name))
	return identity{ID: hex.EncodeToString(sum[:]), RaftID: newRaftID()}
}

// nodeDir is the directory that holds a node's identity and Raft log. If dir is empty, both are kept in memory.
type nodeDir struct {
	dir  string
	lock *vfs.OS // keeps other processes from using the directory
	log  *wal.Log
	// dropLogOnClose makes the next incarnation start without a log.
	dropLogOnClose atomic.Bool
}

// openNodeDir returns the node's identity and its log. A log is continued only under the Raft ID that wrote it, because
// it contains that ID's votes and acknowledgements.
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
		return id, nil,
			fmt.Errorf("cannot read the catalog log in %s (%w): move that directory away to rejoin with a new log",
				filepath.Join(o.Dir, logDir), err)
	}
	if id, err = h.loadIdentity(o.Disk != nil && len(o.Disk.StoredShards()) > 0); err != nil {
		h.close()
		return id, nil, err
	}
	return id, h, nil
}

// loadIdentity reads the node's identity, or creates one. It refuses to create one if there is shard data, because that
// data belongs to an existing identity.
func (h *nodeDir) loadIdentity(hasData bool) (identity, error) {
	id, err := readIdentity(h.dir)
	if err != nil {
		return id, fmt.Errorf("cannot read %s (%w): move it away to start as a new node",
			filepath.Join(h.dir, identityFile),
			err)
	}
	if id.ID == "" && hasData {
		return id, fmt.Errorf("--dir %s contains data, but its identity file %s is missing: restore the file, or use "+
			"a different --dir",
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

// resetLog gives the node a new Raft ID and an empty log, because the votes cast under the old ID are unknown or
// obsolete. It removes the log first, so that a crash can never leave the old log with the new ID.
func (h *nodeDir) resetLog(id identity) (identity, error) {
	for _, group := range h.log.Groups() {
		if err := h.log.Drop(group); err != nil {
			return id, fmt.Errorf("reset catalog log: %w", err)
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

// recordCluster saves which cluster the node belongs to.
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

// writeIdentity replaces the identity file atomically. It syncs the file, because a log must never outlive its
// identity.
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
