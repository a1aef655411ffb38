package cluster

import (
	"cmp"
	"crypto/rand"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// identity identifies the node. It survives restarts if the node has a directory.
type identity struct {
	ID     string `json:"id"`      // 40 hexadecimal digits
	RaftID uint64 `json:"raft_id"` // changes whenever the node starts a new Raft log
	// Cluster is the original ID of the node's cluster. It ties the shard data to that cluster even if the Raft log is
	// lost. Recoveries is how many times the cluster has been recovered, and Ranges holds the slots of its shards.
	Cluster    string     `json:"cluster,omitempty"`
	Recoveries int        `json:"recoveries,omitempty"`
	Ranges     slotRanges `json:"first_slots,omitzero"`
	// KeyPatterns holds the encoded key patterns of the cluster, without which its keys could not be found.
	KeyPatterns string `json:"key_patterns,omitempty"`
	// ClusterVersion is the highest cluster version under which the node has written to its directory.
	ClusterVersion uint32 `json:"cluster_version,omitempty"`
}

// slots returns the cluster's ranges together with its key patterns.
func (id *identity) slots() (*topology.Slots, error) {
	patterns, err := topology.DecodeKeyPatterns(id.KeyPatterns)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", identityFile, err)
	}
	return id.Ranges.WithKeyPatterns(patterns), nil
}

// slotRanges stores a topology.Slots as a JSON array of the shards' first slots.
type slotRanges struct{ *topology.Slots }

// MarshalJSON implements json.Marshaler.
func (r slotRanges) MarshalJSON() ([]byte, error) { return json.Marshal(r.Firsts()) }

// UnmarshalJSON implements json.Unmarshaler.
func (r *slotRanges) UnmarshalJSON(text []byte) (err error) {
	var firsts []uint32
	if err = json.Unmarshal(text, &firsts); err == nil {
		r.Slots, err = topology.NewSlots(firsts)
	}
	return err
}

const (
	identityFile = "node.json"
	catalogDir   = "catalog"
	// tempSuffix ends the name of a file that is still being written.
	tempSuffix = ".new"
)

// newRaftID returns a random Raft ID for a new log.
func newRaftID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:])                         // rand.Read never fails.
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
	dir    string
	files  vfs.FS         // the files in dir
	memory *vfs.Memory    // holds the log if dir is empty
	lock   *vfs.LockedDir // keeps other processes from using the directory
	log    *wal.Log
	// dropLogOnClose makes the next incarnation start without a log.
	dropLogOnClose atomic.Bool
	// logSetAside is set from the discovery of an unreadable log until the cluster has admitted the new Raft ID.
	logSetAside atomic.Bool
	// dataLoaded is set once Options.Disk has been loaded, except while it is being loaded again.
	dataLoaded atomic.Bool

	mu    syncutil.LongMutex // held while the identity file is written, or lock is renewed
	saved identity           // what the identity file should contain
}

// openNodeDir returns the node's identity and its Raft log. A log may be reused only under the Raft ID that wrote it,
// because it contains that ID's votes and acknowledgements.
func openNodeDir(opts *Options) (id identity, nd *nodeDir, err error) {
	if opts.Dir == "" {
		return openMemoryDir(opts)
	}
	nd = &nodeDir{dir: opts.Dir, files: vfs.Dir(opts.Files, opts.Dir)}
	nd.lock, err = vfs.LockDir(opts.Files, filepath.Join(opts.Dir, catalogDir))
	if errors.Is(err, vfs.ErrInUse) {
		return id, nil, fmt.Errorf("--dir %s is in use by another node: give each node its own --dir", opts.Dir)
	}
	if err != nil {
		return id, nil, fmt.Errorf("--dir %s: %w", opts.Dir, err)
	}
	if err = nd.checkVersion(); err != nil {
		nd.close()
		return id, nil, err
	}
	if err = nd.openLog(opts); err != nil {
		nd.close()
		return id, nil,
			fmt.Errorf("cannot read the catalog log in %s (%w): first start the other nodes, if there are any. Then "+
				"move that directory away to rejoin with a new log, and keep the rest of --dir, which holds the keys",
				filepath.Join(opts.Dir, catalogDir), err)
	}
	hasData, err := nd.hasUnidentifiedData(opts.Disk)
	if err == nil {
		id, err = nd.loadIdentity(hasData)
	}
	if err != nil {
		nd.close()
		return id, nil, err
	}
	nd.saved = id
	return id, nd, nil
}

// checkVersion refuses a directory that may have the formats of a later release. It must be called before any log is
// read, because the node would take those formats for damage, and try to repair them.
func (nd *nodeDir) checkVersion() error {
	id, _ := nd.readIdentity() // loadIdentity reports the error.
	if err := clusterversion.CheckReadable(id.ClusterVersion); err != nil {
		return fmt.Errorf("cannot use --dir %s: %w. Start the node with the later release", nd.dir, err)
	}
	return nil
}

// hasUnidentifiedData reports whether the directory has shard data but no valid identity. It loads the data only if the
// identity is not valid.
func (nd *nodeDir) hasUnidentifiedData(disk Disk) (bool, error) {
	id, err := nd.readIdentity()
	if disk == nil || err == nil && id.ID != "" && (id.Cluster == "" || id.Ranges.Slots != nil) {
		return false, nil
	}
	err = disk.Load()
	if errors.Is(err, persist.ErrCorrupt) {
		return true, nil
	}
	nd.dataLoaded.Store(true)
	return len(disk.StoredShards()) > 0, err
}

// MemoryLog is the catalog log of a node that has no directory. The zero value is an empty log.
//
// A node that was failed over restarts within its process. It keeps its log, and therefore its vote, because a cluster
// of three nodes could otherwise lose its quorum permanently after two short partitions.
type MemoryLog struct {
	files  *vfs.Memory
	raftID uint64
}

// MemoryLog returns the log of a stopped node, for use by at most one later incarnation.
func (c *Cluster) MemoryLog() MemoryLog { return MemoryLog{c.self.dir.memory, c.self.id.RaftID} }

func openMemoryDir(opts *Options) (id identity, nd *nodeDir, err error) {
	id, nd = ephemeralIdentity(opts.Cluster, opts.Name), &nodeDir{memory: cmp.Or(opts.MemoryLog.files, vfs.NewMemory())}
	if nd.log, err = wal.Open(nd.memory); err == nil && !nd.log.Empty() {
		id.RaftID = opts.MemoryLog.raftID
	}
	return id, nd, err
}

// loadIdentity reads the node's identity, or creates one. It refuses to create one if there is shard data, because that
// data belongs to an existing identity.
func (nd *nodeDir) loadIdentity(hasData bool) (identity, error) {
	id, err := nd.readIdentity()
	if err == nil && id.Cluster != "" && id.Ranges.Slots == nil {
		err = errors.New("the field first_slots is missing")
	}
	if err != nil && hasData {
		return id, fmt.Errorf("cannot read %s (%w): repair or restore the file, because the node cannot use its data "+
			"without it", filepath.Join(nd.dir, identityFile), err)
	}
	if err != nil {
		return id, fmt.Errorf("cannot read %s (%w): move it away to start as a new node",
			filepath.Join(nd.dir, identityFile),
			err)
	}
	if id.ID == "" && hasData {
		return id, fmt.Errorf("--dir %s contains data, but its identity file %s is missing: restore the file, or use "+
			"a different --dir",
			nd.dir, identityFile)
	}
	if id.ID == "" {
		id.ID, id.RaftID = newID(), 0
	}
	if id.RaftID != 0 && !nd.log.Empty() {
		return id, nil
	}
	return nd.resetLog(id)
}

// resetLog gives the node a new Raft ID and an empty log, because the votes cast under the old ID are unknown or
// obsolete. It removes the log first, so that a crash can never leave the old log with the new ID.
func (nd *nodeDir) resetLog(id identity) (identity, error) {
	if err := nd.log.Clear(); err != nil {
		return id, fmt.Errorf("reset catalog log: %w", err)
	}
	id.RaftID = newRaftID()
	if nd.dir == "" {
		return id, nil
	}
	if err := nd.writeIdentity(id); err != nil {
		return id, fmt.Errorf("--dir %s: %w", nd.dir, err)
	}
	return id, nil
}

// setCluster sets which cluster the node belongs to, the slots of its shards, its key patterns and its version. It
// reports whether any of them has changed.
func (id *identity) setCluster(cluster string, recoveries int, topo *topology.Topology) bool {
	patterns := topo.KeyPatterns().Encode()
	if id.Cluster == cluster && id.Recoveries == recoveries && topo.SameRanges(id.Ranges.Slots) &&
		id.KeyPatterns == patterns && id.ClusterVersion >= topo.ClusterVersion {
		return false
	}
	id.Cluster, id.Recoveries, id.Ranges, id.KeyPatterns = cluster, recoveries, slotRanges{topo.Slots}, patterns
	id.ClusterVersion = max(id.ClusterVersion, topo.ClusterVersion)
	return true
}

func (nd *nodeDir) close() (err error) {
	if nd.log != nil {
		if nd.dropLogOnClose.Load() {
			err = nd.log.Clear()
		}
		if closeErr := nd.log.Close(); !errors.Is(closeErr, wal.ErrClosed) {
			err = errors.Join(err, closeErr)
		}
	}
	nd.mu.Lock()
	defer nd.mu.Unlock()
	if nd.lock != nil {
		err = errors.Join(err, nd.lock.Close())
	}
	return err
}

func (nd *nodeDir) readIdentity() (id identity, err error) {
	b, err := nd.files.ReadFile(identityFile)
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
func (nd *nodeDir) writeIdentity(id identity) error {
	nd.mu.Lock()
	defer nd.mu.Unlock()
	nd.saved = id
	return nd.writeSavedIdentity()
}

// writeSavedIdentity implements writeIdentity. The caller must hold nd.mu.
func (nd *nodeDir) writeSavedIdentity() error {
	b, err := json.Marshal(nd.saved)
	if err != nil {
		return err
	}
	return vfs.WriteAtomic(nd.files, identityFile, identityFile+tempSuffix, vfs.Contents(append(b, '\n')))
}

// writeUnsynced replaces a file with b. The replacement is atomic if the process crashes, but a power loss can leave
// the file outdated or damaged.
func (nd *nodeDir) writeUnsynced(name string, b []byte) error {
	f, err := nd.files.Create(name + tempSuffix)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return nd.files.Rename(name+tempSuffix, name)
}
