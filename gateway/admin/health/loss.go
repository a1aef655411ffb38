package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// checkDataLoss reports the data losses that no operator has acknowledged. The finding is Critical so that it alerts
// immediately and cannot be silenced.
func checkDataLoss(c *Cluster) *Finding {
	losses := c.Status.Losses
	if len(losses) == 0 {
		return nil
	}
	var details, nodes []string
	for _, loss := range losses {
		if loss.Node != "" {
			nodes = append(nodes, loss.Node)
		}
		details = append(details,
			fmt.Sprintf("%s ago, %s.", FormatSeconds(max(0, c.Now-loss.At)/1000), DescribeLoss(loss)))
	}
	// No restore point is taken while a shard is unavailable, so the last one before this time has the lost keys.
	at := time.UnixMilli(losses[0].At).UTC().Format("2006-01-02T15:04:05.000Z")
	url := "URL"
	if b := c.Backup(); b != nil {
		url = suggest.Quote(b.URL)
	}
	restore := fmt.Sprintf("To add the missing keys from a continuous backup, run `troupe restore %s --at %s "+
		"--merge`, which also brings back the keys that have been deleted since.", url, at)
	if shards, slots := lostRanges(c.Status); shards != "" {
		restore = fmt.Sprintf("Affected shards: %s (slots %s). To add their missing keys from a continuous backup, "+
			"run `troupe restore %s --at %s --slots %s`.", shards, slots, url, at, strings.ReplaceAll(slots, " ", ""))
	}
	details = append(details, restore, "For an RDB file from before the loss, pass the file and leave out --at. This "+
		"is reported until you acknowledge it. Do that last, because old restore points are kept until then.")
	f := &Finding{Name: "data_lost", Level: Critical, Summary: "Data was lost.", Detail: strings.Join(details, " "),
		Nodes: nodes}
	return f.withAction("Acknowledge the loss",
		"TROUPE ACKNOWLEDGE-LOSS "+strconv.FormatUint(losses[len(losses)-1].ID, 10))
}

// lostRanges returns the numbers and the slots of the shards that the unacknowledged losses affected, as lists of
// ranges. It returns empty strings unless it can list them all: shards record only their latest loss, and do not record
// a power failure or a stale recovery.
func lostRanges(st *control.ClusterStatus) (shards, slots string) {
	unlisted := 0
	for _, loss := range st.Losses {
		unlisted += loss.Shards
	}
	lost := func(i int) bool {
		return i < len(st.Shards) && st.Shards[i].LostAt != 0 &&
			slices.ContainsFunc(st.Losses, func(l control.LossStatus) bool { return l.At == st.Shards[i].LostAt })
	}
	var shardRanges, slotRanges []string
	for i := 0; i < len(st.Shards); i++ {
		if !lost(i) {
			continue
		}
		first := i
		for lost(i+1) && st.Shards[i+1].FirstSlot == st.Shards[i].LastSlot+1 {
			i++
		}
		unlisted -= i - first + 1
		shardRanges = append(shardRanges, formatRange(first, i))
		slotRanges = append(slotRanges, formatRange(st.Shards[first].FirstSlot, st.Shards[i].LastSlot))
	}
	if unlisted > 0 {
		return "", ""
	}
	return strings.Join(shardRanges, ", "), strings.Join(slotRanges, ", ")
}

func formatRange(first, last int) string {
	if first == last {
		return strconv.Itoa(first)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// DescribeLoss describes a data loss, as a sentence without the final period.
func DescribeLoss(loss control.LossStatus) string {
	shards := Plural(strconv.Itoa(loss.Shards), "shard") + " of " + cmp.Or(loss.Node, "the cluster")
	switch {
	case loss.Kind == topology.LossStaleReplica.String():
		return shards + " failed over to a stale replica, so the writes since it left the in-sync set are lost"
	case loss.Kind == topology.LossPowerFailure.String():
		return shards + " lost any writes that were not yet on disk when the power failed"
	case loss.Kind == topology.LossDamagedStore.String():
		return shards + " reopened from a --dir that was repaired or is an older copy, and may lack any writes"
	case loss.Kind == topology.LossStaleRecovery.String():
		return "the cluster was recovered from nodes that may be stale, so every shard may have " +
			"lost the writes since they were last part of a quorum"
	case loss.Keys > 0:
		return fmt.Sprintf("%s restarted empty, losing about %s", shards, Plural(FormatCount(loss.Keys), "key"))
	}
	return shards + " restarted empty, losing an unknown number of keys"
}
