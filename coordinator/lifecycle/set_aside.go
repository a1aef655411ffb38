package lifecycle

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// A node whose shards were failed over or given up moves its data directory aside when it returns (see
// Storage.MoveAside). Troupe never reads that directory again, but it may hold the last copy of keys that the cluster
// has lost.

// maxSetAside is the number of such directories that a node keeps.
const maxSetAside = 2

// setAsideDirectory is a data directory that was moved aside.
type setAsideDirectory struct {
	path    string
	created time.Time
	// redundant is true if the shards in it were failed over, and no shard has lost data since it was created.
	redundant bool
}

// listSetAside returns the directories in the order in which they may be removed: redundant ones first, then by age.
func listSetAside(dir string, d *topology.Topology) (all []setAsideDirectory) {
	entries, _ := os.ReadDir(dir) // A directory that cannot be listed cannot be cleaned either.
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		created, ok := persist.Created(path)
		if !ok || !strings.HasPrefix(e.Name(), setAsidePrefix) {
			continue
		}
		since := created.UnixMilli()
		failover := func(t topology.Failover) bool { return t.From == d.Self && t.At >= since }
		loss := func(a topology.Assignment) bool { return a.LostAt >= since }
		redundant := slices.ContainsFunc(d.Failovers, failover) && !slices.ContainsFunc(d.Assignments, loss)
		all = append(all, setAsideDirectory{path, created, redundant})
	}
	slices.SortFunc(all, func(a, b setAsideDirectory) int {
		switch {
		case a.redundant == b.redundant:
			return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.path, b.path))
		case a.redundant:
			return -1
		}
		return 1
	})
	return all
}

// pruneSetAside removes, in the background, the redundant directories once every shard has a replica again, and any
// directories beyond maxSetAside. It is called about once a second.
func (s *Storage) pruneSetAside(d *topology.Topology) {
	if s.dir == "" || d.LocalMember() == nil || !s.pruning.CompareAndSwap(false, true) {
		return
	}
	s.wg.Go(func() {
		all, waiting := listSetAside(s.dir, d), false
		for i, old := range all {
			if len(all)-i <= maxSetAside && (!old.redundant || d.ReplicationFactor > 1 && d.FaultTolerance() == 0) {
				waiting = waiting || old.redundant
			} else if err := persist.Remove(old.path); err != nil {
				s.logger.Warn("cannot remove an outdated data directory", "directory", old.path, "error", err)
			} else if !old.redundant {
				s.logger.Warn("removed the oldest data directory that was set aside",
					"directory", old.path, "limit", maxSetAside)
			}
		}
		s.pruning.Store(!waiting) // Directories are only set aside during startup, so no new ones can appear.
	})
}
