package snapshot

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// Only the node that bootstraps a cluster loads its snapshot file, but the newest file may be on any node. The cluster
// therefore records the lineage of its data in the catalog, and every node compares its own files with that lineage. If
// the cluster's data does not descend from a file, the file is reported and never overwritten.

// lineageSetting returns the name and value of the setting that starts a new run (see dump.Origin) from the data that
// this node loaded. The value has the form seed/losses/ancestors, where losses is the current result of LossMarker.
func (sv *Saver) lineageSetting(losses int64) []string {
	return []string{config.SnapshotLineage, fmt.Sprintf("%s/%d/%s", sv.runID, losses, sv.ancestors)}
}

// BootstrapSettings returns the initial settings for a cluster that this node bootstraps, as name-value pairs.
func (sv *Saver) BootstrapSettings() []string { return sv.lineageSetting(0) }

// LossMarker returns a number that changes whenever a shard loses its data. It counts each time of loss once, because
// the child of a split inherits its parent's.
func LossMarker(topo *topology.Topology) (sum int64) {
	counted := map[int64]bool{}
	for i := range topo.Assignments {
		if at := topo.Assignments[i].LostAt; at != 0 && !counted[at] {
			sum, counted[at] = sum+at, true
		}
	}
	return sum
}

// runName derives the name of a run (see dump.Origin) from a random seed. n distinguishes runs with the same seed.
func runName(seed string, n int64) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", seed, n))
	return fmt.Sprintf("%x", sum[:8])
}

// lineage returns the lineage of the cluster's current data, which supersedes all snapshots of the current run. When a
// shard loses its data, a new run without ancestors begins, because earlier snapshots may be the only copy of that
// data.
func (sv *Saver) lineage() dump.Lineage {
	seed, rest, _ := strings.Cut(sv.settings.Load().Lineage, "/")
	lossesAtStart, ancestors, _ := strings.Cut(rest, "/")
	losses := LossMarker(sv.node.Topology.Load())
	if lossesAtStart != strconv.FormatInt(losses, 10) {
		ancestors = ""
	}
	return dump.ParseLineage(ancestors).Extend(dump.Origin{Run: runName(seed, losses), Sequence: math.MaxInt64})
}

// CheckFiles logs a warning, once per file, for snapshot files that hold data that the cluster has not loaded. Calls
// must not overlap.
func (sv *Saver) CheckFiles() {
	if sv.file == nil || !sv.opts.Load || sv.settings.Load().Lineage == "" {
		return
	}
	files := sv.file.Unloaded(sv.lineage())
	prev := sv.unloaded.Swap(&files)
	for _, f := range files {
		if prev != nil && slices.ContainsFunc(*prev, func(old dump.Stored) bool { return old.Path == f.Path }) {
			continue
		}
		action := fmt.Sprintf("add its missing keys with `troupe restore --merge %s`", suggest.Quote(f.Path))
		if f.Newer {
			action = "it is newer than the loaded snapshot, so import it as `troupe cluster status` advises"
		}
		sv.opts.Logger.Warn("snapshot file holds data that the cluster has not loaded; it will not be overwritten",
			"file", f.Path, "modified", f.Modified.Format(time.RFC3339),
			"action", action+"; then move it out of the directory")
	}
}
