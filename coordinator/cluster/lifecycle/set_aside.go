package lifecycle

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// If a node restarts and finds that it was removed, or that its shards were failed over and have lost data since, it
// moves its data directory aside (see Storage.MoveAside). Troupe never reads that directory again, but keeps it because
// it may hold the last copy of keys that the cluster has lost.

// maxSetAside is the maximum number of set-aside directories that a node keeps.
const maxSetAside = 2

// setAsideDirectory is a data directory that was moved aside.
type setAsideDirectory struct {
	path    string
	created time.Time
	// redundant is true if, since the directory was created, this node's shards have been failed over and no shard has
	// lost data.
	redundant bool
}

// listSetAside returns the set-aside directories in removal order: redundant directories first, and oldest first within
// each group.
func listSetAside(disk vfs.Disk, dir string, topo *topology.Topology) (dirs []setAsideDirectory) {
	entries, _ := disk.ReadDir(dir) // A directory that cannot be listed cannot be cleaned either.
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		created, ok := persist.CreatedAt(disk, path)
		if !ok || !strings.HasPrefix(e.Name(), setAsidePrefix) {
			continue
		}
		since := created.UnixMilli()
		failover := func(f topology.Failover) bool { return f.From == topo.Self && f.At >= since }
		loss := func(a topology.Assignment) bool { return a.LostAt >= since }
		redundant := slices.ContainsFunc(topo.Failovers, failover) && !slices.ContainsFunc(topo.Assignments, loss)
		dirs = append(dirs, setAsideDirectory{path, created, redundant})
	}
	slices.SortFunc(dirs, func(a, b setAsideDirectory) int {
		switch {
		case a.redundant == b.redundant:
			return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.path, b.path))
		case a.redundant:
			return -1
		}
		return 1
	})
	return dirs
}

// pruneSetAside removes set-aside directories in the background. It removes redundant directories once every shard has
// a replica again, or immediately if the replication factor is 1. It keeps at most maxSetAside directories in any case,
// and is called about once a second.
func (s *Storage) pruneSetAside(topo *topology.Topology) {
	if s.dir == "" || topo.LocalMember() == nil || !s.pruning.CompareAndSwap(false, true) {
		return
	}
	s.wg.Go(func() {
		dirs, waiting := listSetAside(s.disk, s.dir, topo), false
		for i, old := range dirs {
			if len(dirs)-i <= maxSetAside &&
				(!old.redundant || topo.ReplicationFactor > 1 && topo.FaultTolerance() == 0) {
				waiting = waiting || old.redundant
			} else if err := persist.Remove(s.disk, old.path); err != nil {
				s.logger.Warn("cannot remove an outdated data directory", "directory", old.path, "error", err)
			} else if !old.redundant {
				s.logger.Warn("removed the oldest data directory that was set aside",
					"directory", old.path, "limit", maxSetAside)
			}
		}
		// Unless a redundant directory is still waiting, the flag stays set and pruning never runs again. Directories
		// are set aside only during startup, so no new ones can appear.
		s.pruning.Store(!waiting)
	})
}
