package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// DescribeHeadroom says how much more data the cluster can hold, or returns "" if that is unknown.
func DescribeHeadroom(st *control.ClusterStatus) string {
	if count := withoutRoom(underReplicated(st)); count > 0 {
		return "The cluster has no room for the missing replicas of " + Plural(strconv.Itoa(count), "shard") + "."
	}
	switch room := st.Headroom; {
	case room == nil || st.Node(room.FirstFull) == nil:
		return ""
	case st.Placement.SpreadsAt() > 0:
		return fmt.Sprintf("The hub has room for about %s more data before the shards spread.",
			FormatBytes(float64(max(0, st.Placement.SpreadsAt()-st.Placement.Bytes))))
	case room.Bytes == 0 && st.Node(room.FirstFull).Bytes < st.Node(room.FirstFull).Capacity:
		return NameOf(st, room.FirstFull) + " will be full once its planned shards and replicas have arrived."
	case room.Bytes == 0:
		return namesAre(selectNodes(st, func(n *control.NodeStatus) bool {
			return n.Number == room.FirstFull || n.Capacity > 0 && n.Bytes >= n.Capacity
		})) + " full, so the cluster has no room for more data."
	default:
		return fmt.Sprintf("The cluster has room for about %s more data before %s is full.",
			FormatBytes(float64(room.Bytes)), NameOf(st, room.FirstFull))
	}
}

// checkSpareMemory warns if the copies would not fit without the largest node. It is silent if that node could not be
// replaced anyway, or if the cluster is a cache, which evicts keys to make room.
func checkSpareMemory(c *Cluster) *Finding {
	st, nodes := c.Status, upDataNodes(c.Status)
	refusing := c.nodesReporting(func(v *stats.Vitals) bool { return v.Memory.Policy == "noeviction" })
	if len(nodes) <= st.ReplicationFactor || len(refusing) == 0 ||
		slices.ContainsFunc(nodes, func(n *control.NodeStatus) bool { return n.Capacity == 0 }) {
		return nil
	}
	largest := slices.MaxFunc(nodes, func(a, b *control.NodeStatus) int { return cmp.Compare(a.Capacity, b.Capacity) })
	data := st.Placement.Bytes + st.Placement.Bytes/10 // The sizing guide adds a tenth too.
	needed, available := data*int64(st.ReplicationFactor), int64(0)
	for _, n := range nodes {
		if n != largest {
			available += min(n.Capacity, data) // A node holds at most one copy of a key.
		}
	}
	if needed <= available {
		return nil
	}
	return warning("spare_memory", "The data would not fit without "+DisplayName(largest)+".",
		fmt.Sprintf("With a tenth to spare, all copies need %s, of which the other nodes could hold %s. After a "+
			"failure, shards could stay under-replicated, or writes be refused. Add a node, raise maxmemory, or "+
			"delete keys.",
			FormatBytes(float64(needed)), FormatBytes(float64(available))))
}

// withoutRoom counts the shards that lack a replica for which no node has room.
func withoutRoom(shards []*control.ShardStatus) int {
	return len(slices.DeleteFunc(slices.Clone(shards), func(s *control.ShardStatus) bool { return !s.NoRoom }))
}
