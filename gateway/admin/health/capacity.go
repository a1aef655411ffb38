package health

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/node/control"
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
	case room.Bytes == 0:
		return namesAre(selectNodes(st, func(n *control.NodeStatus) bool {
			return n.Number == room.FirstFull || n.Capacity > 0 && n.Bytes >= n.Capacity
		})) + " full, so the cluster has no room for more data."
	default:
		return fmt.Sprintf("The cluster has room for about %s more data before %s is full.",
			FormatBytes(float64(room.Bytes)), NameOf(st, room.FirstFull))
	}
}

// withoutRoom counts the shards that lack a replica for which no node has room.
func withoutRoom(shards []*control.ShardStatus) int {
	return len(slices.DeleteFunc(slices.Clone(shards), func(s *control.ShardStatus) bool { return !s.NoRoom }))
}
