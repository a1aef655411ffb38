package lifecycle

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/recovery"
	"github.com/troupedb/troupe/coordinator/replication"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// cleanShutdownFile is a file in --dir. It names the last incarnation that synced its entire log before exiting. The
// value is a topology.Member.Incarnation, not an IncarnationID.
const cleanShutdownFile = "clean-shutdown"

// ID implements cluster.Disk.
func (s *Storage) ID() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restored.ID
}

// StoredShards implements cluster.Disk.
func (s *Storage) StoredShards() (shards []topology.StoredShard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, restored := range s.restored.Shards { // iteration order does not matter
		shards = append(shards, topology.StoredShard{Shard: i, Epoch: restored.Epoch, MoveID: restored.Move})
	}
	return shards
}

// HoldsSlots implements cluster.Disk.
func (s *Storage) HoldsSlots(shard, first, count int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	restored, ok := s.restored.Shards[shard]
	if !ok {
		return false
	}
	storedFirst, storedCount, _ := restored.KS.Params()
	return storedFirst == first && storedCount >= count
}

// MoveAside implements cluster.Disk.
func (s *Storage) MoveAside() (path string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path = filepath.Join(s.dir, setAsidePrefix+strconv.FormatInt(s.clock.UnixMilli(), 10))
	if err := s.disk.Rename(filepath.Join(s.dir, dataDir), path); err != nil {
		return "", err
	}
	fs, err := vfs.LockDir(s.disk, filepath.Join(s.dir, dataDir))
	if err != nil {
		return "", err
	}
	id, err := s.store.SwitchDirectory(fs)
	if err != nil {
		return "", errors.Join(err, fs.Close())
	}
	s.restored.Close()
	s.restored = &persist.Restored{ID: id}
	err = s.fs.Close()
	s.fs = fs
	if err := persist.ReleaseReserved(s.disk, path); err != nil {
		s.logger.Warn("cannot release reserved disk space", "directory", path, "error", err)
	}
	return path, err
}

// RestartInfo implements cluster.Disk.
func (s *Storage) RestartInfo() catalog.RestartInfo {
	// A missing file means that no clean shutdown is known.
	text, _ := vfs.ReadFile(s.disk, filepath.Join(s.dir, cleanShutdownFile))
	cleanIncarnation, _ := strconv.ParseUint(string(text), 10, 64)
	s.mu.Lock()
	defer s.mu.Unlock()
	return catalog.RestartInfo{
		ReplicaLogs: replication.StoredReplicas(s.disk, filepath.Join(s.dir, replicasDir)),
		BootID:      bootID(s.clock), CleanShutdown: cleanIncarnation, TruncatedAt: s.truncatedAt,
		SyncsAlways: s.Policy() == persist.Always,
	}
}

// bootID returns a number that identifies the current boot of the machine, or 0 if the system does not provide one.
func bootID(c *clock.Clock) uint64 {
	name := c.BootID()
	if name == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(name))
	return binary.LittleEndian.Uint64(sum[:]) | 1
}

// ClaimSwitchoverShards implements cluster.Disk.
func (s *Storage) ClaimSwitchoverShards(oldPrimary topology.IncarnationID, epochs map[int]uint64) error {
	shards, err := replication.LoadSwitchedOver(s.disk, filepath.Join(s.dir, replicasDir), oldPrimary, epochs)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, loaded := range shards { // iteration order does not matter
		if old, ok := s.restored.Shards[i]; ok {
			old.KS.Close()
		}
		s.log.LogShardData(i, loaded.Epoch, loaded.KS)
		s.restored.Shards[i] = loaded
	}
	return errors.Join(err, s.Sync())
}

// Truncate implements cluster.Disk. If the log extends past position, Truncate reloads all data with that limit.
func (s *Storage) Truncate(position uint64) error {
	s.mu.Lock()
	store, end := s.store, s.log.Last()
	if s.truncatedAt = position; end <= position {
		s.mu.Unlock()
		return nil
	}
	s.store = nil
	s.restored.Close()
	s.mu.Unlock()
	if err := store.Close(); err != nil {
		return err
	}
	return s.load(map[topology.IncarnationID]uint64{persist.OwnLog: position})
}

// closeStore closes the store and, if that succeeds, records a clean shutdown for the given incarnation.
func (s *Storage) closeStore(incarnation uint64) error {
	if err := errors.Join(s.Sync(), s.store.Close()); err != nil || incarnation == 0 {
		return err
	}
	f, err := s.disk.OpenFile(filepath.Join(s.dir, cleanShutdownFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o666)
	if err != nil {
		return err
	}
	_, err = f.Write(strconv.AppendUint(nil, incarnation, 10))
	return errors.Join(err, f.Sync(), f.Close())
}

// ReplicaDisk returns the options with which the node stores its replicas of other nodes' shards.
func (s *Storage) ReplicaDisk(driver *recovery.Driver) replication.DiskOptions {
	if !s.Durable() {
		return replication.DiskOptions{}
	}
	return replication.DiskOptions{
		Files: s.disk, Dir: filepath.Join(s.dir, replicasDir), Policy: s.Policy, Full: s.Full,
		ShardsDurable: driver.ShardsDurable, AwaitRecoveryPoint: driver.Node().AwaitNewPoint,
		MinRewriteSize: func() int64 { return s.settings.Load().MinBytes },
	}
}

// RetainHandedOff passes the shards that this node handed off before a graceful restart to the replication manager. The
// manager starts from their restored data, so their temporary primary only has to send the changes made since the
// handoff.
func (s *Storage) RetainHandedOff(topo *topology.Topology, replicas *replication.Manager) {
	if !s.Durable() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, a := range topo.Assignments {
		prev, ok := s.restored.HandedOff[i]
		if ok && a.PreferredPrimary == topo.Self && a.Base == prev.Base {
			replicas.PutCopy(i, prev)
			delete(s.restored.HandedOff, i)
		}
	}
	s.restored.CloseHandedOff()
}
