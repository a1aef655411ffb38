package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// unloadedFile is a snapshot file with data that the cluster has not loaded.
type unloadedFile struct {
	stats.SnapshotFile
	node *control.NodeStatus
}

// checkUnloadedSnapshots reports the snapshot files that hold data missing from the cluster. This typically happens
// when one node saved the last snapshot and a different node then bootstrapped the cluster. The files are listed newest
// first, because a merge keeps the first value that it finds for a key.
func checkUnloadedSnapshots(c *Cluster) *Finding {
	nodes := c.nodesReporting(func(v *stats.Vitals) bool { return len(v.Unloaded) > 0 })
	var files []unloadedFile
	for _, n := range nodes {
		for _, file := range c.report(n.Number).Vitals.Unloaded {
			// Nodes on one machine may share a working directory.
			listed := func(f unloadedFile) bool { return f.SnapshotFile == file && f.node.Host == n.Host }
			if !slices.ContainsFunc(files, listed) {
				files = append(files, unloadedFile{file, n})
			}
		}
	}
	if len(files) == 0 {
		return nil
	}
	slices.SortStableFunc(files, func(a, b unloadedFile) int { return cmp.Compare(b.Modified, a.Modified) })
	summary := DisplayName(files[0].node) + " has a snapshot with data that the cluster has not loaded."
	if len(files) > 1 {
		summary = fmt.Sprintf("%d snapshots on %s have data that the cluster has not loaded.",
			len(files), joinNames(nodes))
	}
	details := []string{"The cluster may lack keys or serve old values."}
	replacement := slices.IndexFunc(files, func(f unloadedFile) bool { return f.Newer && !f.Partial })
	for i, f := range files {
		details = append(details, f.advice(i == replacement))
	}
	details = append(details, "A merge adds the keys that the cluster lacks, and deletes none. Existing keys keep "+
		"their values unless you add --overwrite. Loading does not end this alert: afterwards, move the file out "+
		"of its directory. Until then, Troupe never overwrites it.")
	return warning("snapshot_not_loaded", summary, strings.Join(details, " "))
}

// advice describes the file and how to load it. If mayReplace is true, it also offers to replace the cluster's data.
func (f *unloadedFile) advice(mayReplace bool) string {
	covers := "all slots"
	if f.Partial {
		covers = "only " + describeSlots(f.SlotCount, f.Slots)
	}
	text := fmt.Sprintf("%s on %s was saved at %s and covers %s. ",
		f.Path, DisplayName(f.node), time.UnixMilli(f.Modified).UTC().Format(time.RFC3339), covers)
	path := suggest.Quote(f.Path)
	if !mayReplace {
		return text + "To load it, run `troupe restore --merge " + path + "` on that machine."
	}
	return text + "It is newer than the snapshot that the cluster loaded. To restore exactly its data, run " +
		"`troupe import " + path + "` on that machine, which loses all writes since the cluster loaded the older " +
		"snapshot. To keep those writes, run `troupe restore --merge " + path + "` instead, which also keeps the " +
		"older snapshot's stale values and the keys that were deleted after it."
}

// describeSlots describes the slots of a partial snapshot, given their number and their ranges.
func describeSlots(count int, ranges string) string {
	return fmt.Sprintf("%s of %s slots (%s)",
		FormatCount(int64(count)), FormatCount(topology.SlotCount), cmp.Or(ranges, "none"))
}
