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

// joinDuringExport adds a node while a slow network prolongs an export. No shard may move before the export has ended,
// because it would start over, and the node must get its shards afterwards.
func joinDuringExport(c *cluster) {
	const size, bandwidth, minDuration = 40 << 20, 4 << 20, 6 * time.Second
	c.insist(c.machines[0], "CONFIG", "SET", "auto-split", "no")
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	owner := l.fullest()
	key := "{" + l.keyOn(owner) + "}large"
	c.insist(owner, "SETRANGE", key, strconv.Itoa(size), "x")
	c.setBandwidth(bandwidth)
	addNode(c)
	began := time.Now()
	err := c.awaitExport(l.replicaOf(owner))
	took := time.Since(began)
	after, ok := c.currentLayout()
	c.setBandwidth(0)
	sameEpoch := func(a, b control.ShardStatus) bool { return a.Epoch == b.Epoch }
	switch {
	case err != nil:
		c.journal.fail(fmt.Errorf("the export failed: %w", err))
	case took < minDuration:
		c.journal.fail(fmt.Errorf("the export took only %v, so balancing was not yet due", took))
	case ok && !slices.EqualFunc(l.status.Shards, after.status.Shards, sameEpoch):
		c.journal.fail(fmt.Errorf("shards moved during an export, which took %v", took))
	}
	c.insist(owner, "DEL", key)
	c.pollStatus("the new node to get a shard", nil, func(st *control.ClusterStatus) bool {
		return len(st.Nodes) > len(l.status.Nodes) && st.Nodes[len(st.Nodes)-1].Shards > 0
	})
}

// awaitExport requests an RDB file as `troupe backup` does, and waits until the node begins to send it.
func (c *cluster) awaitExport(via *machine) error {
	conn := c.connect(via)
	defer conn.close()
	if _, err := conn.do("REPLCONF", "rdb-only", "1"); err != nil {
		return err
	}
	if err := conn.client.Send([]byte("SYNC")); err != nil {
		return err
	}
	_, _, err := conn.client.Snapshot(settleTimeout, func() {})
	return err
}
