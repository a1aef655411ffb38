package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

// moveOverLongRoundTrips moves a large shard between distant nodes while clients work. The move must take less than
// one round trip for each chunk.
func moveOverLongRoundTrips(c *cluster) {
	const size, delay, limit = 8 << 20, 5 * time.Millisecond, 2 * time.Second
	c.insist(c.machines[0], "CONFIG", "SET", "auto-split", "no")
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	from := l.fullest()
	moved := l.shardOn(from)
	to := l.status.Nodes[slices.IndexFunc(l.status.Nodes, func(n control.NodeStatus) bool {
		return n.Number != moved.Primary && !slices.Contains(moved.InSync, n.Number)
	})]
	c.insist(from, "SETRANGE", "{"+keyIn(moved)+"}large", strconv.Itoa(size), "x")
	c.setAllDelays(delay)
	defer c.repairLinks()
	c.insist(from, "TROUPE", "MOVE", strconv.Itoa(moved.Shard), to.Name)
	began := time.Now()
	c.pollStatus("the move", nil, func(st *control.ClusterStatus) bool {
		return st.Shards[moved.Shard].Epoch > moved.Epoch
	})
	if took := time.Since(began); took > limit {
		c.journal.fail(fmt.Errorf("moving %d bytes took %v, want at most %v", size, took, limit))
	}
}
