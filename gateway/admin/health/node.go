package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// Thresholds for the per-node warnings.
const (
	usageThreshold    = 0.8 // fraction of memory, disk space or maxclients
	memoryForecast    = 2 * time.Hour
	slowFactor        = 3 // multiple of the baseline p99
	minSlowMillis     = 2 // lower latencies are never reported
	maxFsyncMillis    = 100
	maxOutputBuffer   = 16e6 // bytes in one client's output buffer
	maxKeyBytes       = 64e6
	certExpiryWarning = 30 * 24 * time.Hour
)

// nodeStats is the input to a per-node check.
type nodeStats struct {
	*stats.NodeReport
	status *control.ClusterStatus
	name   string
	last   stats.Values // the most recent second
}

// perNode turns a per-node check into a cluster check that merges the findings for all nodes.
func perNode(check func(*nodeStats) *Finding) func(*Cluster) *Finding {
	return func(c *Cluster) *Finding {
		var findings []*Finding
		for i := range c.Nodes {
			n := nodeStats{NodeReport: &c.Nodes[i], status: c.Status}
			n.name = NameOf(c.Status, topology.MemberNumber(n.Number))
			if last := n.History.Last(); last != nil {
				n.last = last.Values
			}
			if f := check(&n); f != nil {
				f.Nodes = append(f.Nodes, n.name)
				findings = append(findings, f)
			}
		}
		return mergeWorst(findings)
	}
}

// mergeWorst merges the findings of one check for several nodes. Beyond maxDetailedNodes, it only counts the less
// severe ones. It returns nil if there are none.
func mergeWorst(findings []*Finding) (merged *Finding) {
	slices.SortStableFunc(findings, func(a, b *Finding) int { return severityRank[b.Level] - severityRank[a.Level] })
	for _, f := range findings[:min(len(findings), maxDetailedNodes)] {
		merged = merged.merge(f)
	}
	for _, f := range findings[min(len(findings), maxDetailedNodes):] {
		merged.Nodes = append(merged.Nodes, f.Nodes...)
	}
	if slices.ContainsFunc(findings, func(f *Finding) bool { return !strings.Contains(merged.Summary, f.Summary) }) {
		merged.Summary += alsoAffected(len(findings))
	}
	return merged
}

func warning(name, summary, detail string) *Finding {
	return &Finding{Name: name, Level: Warn, Summary: summary, Detail: detail}
}

// checkLatency reports a node whose p99 latency is far above its usual range. Baseline.P99[1] is the top of that range.
func checkLatency(n *nodeStats) *Finding {
	v := &n.Vitals
	if v.Baseline == nil || v.Baseline.P99[1] == 0 || v.P99 < max(minSlowMillis, slowFactor*v.Baseline.P99[1]) {
		return nil
	}
	return warning("high_latency", n.name+" is slower than usual.",
		fmt.Sprintf("Its p99 latency has been at least %.1f ms for 30 s. The usual value is at most %.2f ms.",
			v.P99, v.Baseline.P99[1])).
		withAction("Show slow commands", "SLOWLOG GET")
}

func checkClients(n *nodeStats) *Finding {
	connected, limit := int64(n.last[stats.Clients]), int64(n.Vitals.MaxClients)
	if limit == 0 || float64(connected) <= usageThreshold*float64(limit) {
		return nil
	}
	return warning("clients", fmt.Sprintf("%s has %s client connections; the limit is %s.",
		n.name, FormatCount(connected), FormatCount(limit)),
		"Connections beyond maxclients are refused. Look for an application that leaks connections, or raise "+
			"the limit.").
		withAction("Double maxclients", fmt.Sprint("CONFIG SET maxclients ", 2*limit))
}

func checkOutputBuffers(n *nodeStats) *Finding {
	if n.Vitals.MaxOutputBuffer < maxOutputBuffer {
		return nil
	}
	return warning("output_buffer",
		fmt.Sprintf("A client of %s has %d MB of unread output.", n.name, n.Vitals.MaxOutputBuffer/1e6),
		"The output buffer uses the node's memory. Find the client with the largest omem, and make it read faster or "+
			"disconnect it.").withAction("Show clients", "CLIENT LIST")
}

func checkDiskFull(n *nodeStats) *Finding {
	if status := n.status.Node(topology.MemberNumber(n.Number)); !n.Vitals.DiskFull || stoppedForDisk(status) {
		return nil
	}
	if len(n.Shards) == 0 {
		return &Finding{Name: "disk_full", Level: Critical, Summary: n.name + " cannot write to its disk.",
			Detail: n.name + " is not the primary of any shard, so this can affect only the writes of clients that " +
				"are connected to it. Free up space on that disk."}
	}
	f := &Finding{Name: "disk_full", Level: Critical,
		Summary: n.name + " is refusing writes, because it cannot write to its disk.",
		Detail:  "Reads still work. Free up space on that disk, and writes resume automatically."}
	if n.Vitals.LogStalled {
		f.Detail = "Its log cannot commit, so reads of recently written keys wait too, and a drain cannot finish. " +
			"Free up space on that disk or repair it, and writes resume automatically."
		return f
	}
	up := upDataNodes(n.status)
	if len(up) > 1 && slices.Contains(up, n.status.Node(topology.MemberNumber(n.Number))) {
		f.Detail += " If you cannot, drain the node to move its shards to other nodes, and do not restart it until " +
			"its disk has space."
		f.withAction("Drain "+n.name, "TROUPE DRAIN "+n.name)
	}
	return f
}

func checkMinReplicas(n *nodeStats) *Finding {
	if !n.Vitals.TooFewReplicas {
		return nil
	}
	return &Finding{Name: "too_few_replicas", Level: Critical,
		Summary: "Writes are refused, because some shards have fewer in-sync replicas than min-replicas-to-write.",
		Detail: "Reads still work. That setting does not count the primary, so it must be less than both " +
			"replication-factor and the number of nodes that are up."}
}

func checkDiskUsage(n *nodeStats) *Finding {
	if n.Vitals.DiskUsage <= usageThreshold || n.Vitals.DiskFull {
		return nil
	}
	return warning("disk", fmt.Sprintf("The disk of %s is %.0f%% full.", n.name, 100*n.Vitals.DiskUsage),
		"A node with a full disk stops replicating other nodes, and refuses writes once its own log cannot "+
			"grow. Free up space, or add a node to take over some of its keys.")
}

func checkFsyncTime(n *nodeStats) *Finding {
	if n.Vitals.SyncMillis <= maxFsyncMillis {
		return nil
	}
	return warning("slow_disk", fmt.Sprintf("The disk of %s takes %d ms to sync.", n.name, n.Vitals.SyncMillis),
		"With appendfsync always, every write waits this long. With other policies, a power failure loses more "+
			"writes. Check what else is using the disk.")
}

func checkLastSave(n *nodeStats) *Finding {
	if !n.Vitals.SaveFailed {
		return nil
	}
	f := warning("save_failed", "The last snapshot could not be saved.", "See the log for the cause.")
	if n.Vitals.SaveBlocksWrites {
		f.Level, f.Summary = Critical, "Writes are refused, because the last snapshot could not be saved."
		f.Detail += " Writes resume when a save succeeds, or when you turn off stop-writes-on-bgsave-error."
	}
	return f.withAction("Retry the save", "BGSAVE")
}

func checkLargeKey(n *nodeStats) *Finding {
	k := &n.Vitals.LargestKey
	if k.Bytes <= maxKeyBytes {
		return nil
	}
	f := warning("big_key", fmt.Sprintf("One key uses %s MB.", FormatCount(k.Bytes/1e6)),
		fmt.Sprintf("%q cannot be spread across nodes, and reading all of it is slow. Split it into several keys.",
			k.Name))
	f.Key = k.Name
	return f
}

func checkPanics(n *nodeStats) *Finding {
	if n.Vitals.Panics == 0 {
		return nil
	}
	return warning("panic", n.name+" recovered from a panic and is still running.",
		"A command failed because of a bug in Troupe. Please report it, with the archive from `troupe diagnose`.")
}
