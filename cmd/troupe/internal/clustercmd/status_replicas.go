package clustercmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
)

// showSyncs writes the progress of a repair, and of the replacement of replicas.
func showSyncs(w io.Writer, c *health.Cluster, now time.Time) {
	st := c.Status
	var sentences []string
	if st.Sync.Repairing > 0 {
		sentences = append(sentences, fmt.Sprintf("Repair: %d of %d shards are fully replicated, with %d left to copy.",
			st.FullyReplicated(), len(st.Shards), st.Sync.Repairing))
	}
	if st.Sync.Replacing > 0 {
		sentences = append(sentences, "Moving the replicas of "+cli.Plural(st.Sync.Replacing, "shard")+".")
	}
	if len(sentences) == 0 {
		return
	}
	if st.Sync.ETA != 0 && !c.SyncWaitsForMemory() {
		left := max(time.UnixMilli(st.Sync.ETA).Sub(now), time.Second)
		sentences = append(sentences, "About "+health.FormatSeconds(int64(left.Seconds()))+" left.")
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(sentences, " "))
}

// replicaList names the replicas of some shards of one primary. It notes those that are still syncing, those that have
// only a part of the shards and, if the shards are unavailable, those that have restarted with a copy. A syncing
// replica is a replacement if the shards that it receives already have enough replicas.
func replicaList(c *health.Cluster, shards ...*control.ShardStatus) string {
	var inSync, restored, syncing, repairing []topology.MemberNumber
	held := map[topology.MemberNumber]int{}
	for _, s := range shards {
		inSync, syncing = append(inSync, s.InSync...), append(syncing, s.Syncing...)
		for _, n := range s.InSync {
			held[n]++
		}
		if s.UnderReplicated {
			repairing = append(repairing, s.Syncing...)
		}
		if !s.Up {
			restored = append(restored, s.Restored...)
		}
	}
	replicas := slices.Compact(slices.Sorted(slices.Values(slices.Concat(inSync, restored, syncing))))
	slices.SortFunc(replicas, func(a, b topology.MemberNumber) int {
		return compareNames(nameOf(c.Status, a), nameOf(c.Status, b))
	})
	var names []string
	for _, n := range replicas {
		var notes []string
		if held[n] > 0 && held[n] < len(shards) {
			notes = append(notes, strconv.Itoa(held[n]))
		}
		if slices.Contains(syncing, n) {
			notes = append(notes, syncNote(c, shards[0].Primary, n, slices.Contains(repairing, n)))
		} else if slices.Contains(restored, n) {
			notes = append(notes, "on disk")
		}
		name := nameOf(c.Status, n)
		if len(notes) > 0 {
			name += " (" + strings.Join(notes, ", ") + ")"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// syncNote describes the full sync from a primary to a replica.
func syncNote(c *health.Cluster, primary, replica topology.MemberNumber, isRepair bool) string {
	note := "syncing"
	if c.ReplicaMayNotFit(primary, replica) {
		note = "waiting, may not fit"
	}
	if !isRepair {
		note = "replacement, " + note
	}
	return note
}

// shardsOf returns the shards whose primary is n.
func shardsOf(st *control.ClusterStatus, n *control.NodeStatus) (shards []*control.ShardStatus) {
	for i := range st.Shards {
		if st.Shards[i].Primary == n.Number {
			shards = append(shards, &st.Shards[i])
		}
	}
	return shards
}
