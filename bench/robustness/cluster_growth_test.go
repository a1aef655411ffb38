package robustness

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

var growTo = flag.Int("grow-to", 24, "number of nodes to which TestGrowthUnderLoad grows its cluster")

// TestGrowthUnderLoad adds nodes one at a time to a single node with default settings. No client may see an error, and
// the cluster must balance itself after each node. The nodes have one event loop, because only such a cluster starts
// with so few shards that most steps need splits.
func TestGrowthUnderLoad(t *testing.T) {
	slowtest.Nightly(t)
	c := newCluster(t, 1, "--io-threads", "1")
	c.autoSplit = true
	first := c.nodes[0]
	c.start(first)
	const keys, batch = 50_000, 500
	for i := 0; i < keys; i += batch {
		args := []string{"MSET"}
		for k := range batch {
			args = append(args, fmt.Sprint("key:", i+k), strings.Repeat("x", 100))
		}
		first.mustDo(args...)
	}
	tr, last := startTraffic(t, 1, 4, first), first
	for len(c.nodes) < *growTo && !t.Failed() {
		last = c.addNode()
		c.start(last)
		c.awaitEvenSlots()
	}
	tr.verify(last)
	if got, err := last.client(1).DBSize(t.Context()).Result(); err != nil || int(got) != keys+len(tr.storedKeys()) {
		t.Errorf("DBSIZE is %d (%v), want %d", got, err, keys+len(tr.storedKeys()))
	}
	if shards := len(last.mustStatus().Shards); shards > max(100, 4*len(c.nodes)) {
		t.Errorf("%d shards on %d nodes", shards, len(c.nodes))
	}
}

// awaitEvenSlots waits until all nodes have slots, none has more than 1.1 times its share, and nothing is planned.
func (c *cluster) awaitEvenSlots() {
	c.t.Helper()
	c.await("the slots to be balanced", func() string {
		time.Sleep(10 * pollInterval) // The status of a large cluster is expensive.
		st, slots, fullest := c.nodes[0].mustStatus(), map[topology.MemberNumber]int{}, 0.0
		for _, s := range st.Shards {
			slots[s.Primary] += s.LastSlot - s.FirstSlot + 1
			fullest = max(fullest, float64(slots[s.Primary]*len(c.nodes))/topology.SlotCount)
		}
		if len(slots) < len(c.nodes) || fullest > 1.1 || len(st.Planned)+len(st.Moves) > 0 {
			return fmt.Sprintf("slots %v, planned %v, moving %v", slots, st.Planned, st.Moves)
		}
		c.t.Logf("%d nodes, %d shards, the fullest has %.2f times its share", len(slots), len(st.Shards), fullest)
		return ""
	})
}
