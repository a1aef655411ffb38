package lifecycle

import (
	"errors"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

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

// MoveAside implements cluster.Disk. The node's replicas are set aside too, because the catalog relies on none of them
// when it abandons a node's data.
func (s *Storage) MoveAside() (path string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path, fs, err := s.replaceDirectory()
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

// replaceDirectory renames the data directory, and returns its new path and the empty directory in its place.
func (s *Storage) replaceDirectory() (path string, fs *vfs.LockedDir, err error) {
	path = filepath.Join(s.dir, setAsidePrefix+strconv.FormatInt(s.clock.UnixMilli(), 10))
	if err := s.disk.Rename(filepath.Join(s.dir, dataDir), path); err != nil {
		return "", nil, err
	}
	fs, err = vfs.LockDir(s.disk, filepath.Join(s.dir, dataDir))
	return path, fs, err
}

// RestartInfo implements cluster.Disk.
func (s *Storage) RestartInfo() catalog.RestartInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store == nil { // The data is unreadable, or is being loaded.
		return catalog.RestartInfo{Condition: topology.StoreDamaged}
	}
	copies := &s.restored.Copies
	var logs, commits []catalog.LogPosition
	for _, log := range slices.Sorted(maps.Keys(copies.Replicas)) {
		logs = append(logs, catalog.LogPosition{IncarnationID: log, Position: copies.Replicas[log].Stored})
		commits = append(commits, catalog.LogPosition{IncarnationID: log, Position: copies.Replicas[log].Committed})
	}
	return catalog.RestartInfo{
		ReplicaLogs: logs, ReplicaCommits: commits, Copies: copies.Versions(), Position: s.log.Last(),
		Condition: s.store.Condition(), DurableOffset: s.store.DurableOffset(), RolledBackTo: s.rolledBackTo,
	}
}

// Admit implements cluster.Disk.
func (s *Storage) Admit() { s.Journal().Admit() }

// RollBack implements cluster.Disk. If a log extends past its limit, RollBack reloads all data with the limits.
func (s *Storage) RollBack(limits []catalog.LogPosition) error {
	exceeded := map[topology.IncarnationID]uint64{}
	s.mu.Lock()
	for _, limit := range limits {
		end := uint64(math.MaxUint64) // A replica that has ended is still in the journal, up to an unknown position.
		if limit.IncarnationID == catalog.OwnLog {
			end, s.rolledBackTo = s.log.Last(), limit.Position
		} else if r := s.restored.Copies.Replicas[limit.IncarnationID]; r != nil {
			end = r.Stored
		}
		if end > limit.Position {
			exceeded[limit.IncarnationID] = limit.Position
		}
	}
	store := s.store
	if len(exceeded) == 0 {
		s.mu.Unlock()
		return nil
	}
	s.store = nil
	s.restored.Close()
	s.mu.Unlock()
	if err := store.Close(); err != nil {
		return err
	}
	return s.load(exceeded)
}

// Journal returns the node's journal, or nil if it has none. The result is final once the node has joined.
func (s *Storage) Journal() *persist.Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.store
}

// AttachReplicas passes the restored replicas and copies to a new Manager, and makes checkpoints cover whatever it
// holds. See replication.Manager.Restore for the other arguments.
func (s *Storage) AttachReplicas(replicas *replication.Manager, topo *topology.Topology, rejoined bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store != nil {
		replicas.Restore(s.restored.Copies, topo, rejoined)
		s.restored.Copies = persist.Copies{}
		s.replicas.Store(replicas)
	}
}
