package server_test

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// A snapshot of shards whose ranges are uneven and out of order can be loaded into shards with other ranges.
func TestUnevenSlotRanges(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	start := func(n int, firsts ...uint32) (*server.Node, *redis.Client) {
		configs := bootstrapConfigs(t, n)
		for i := range configs {
			configs[i].Test.Slots, _ = topology.NewSlots(firsts)
		}
		configs[0].Dump = server.DumpConfig{Dir: dir, Name: "dump.rdb", Load: true}
		nodes, clients := joinAll(t, configs)
		for _, node := range nodes {
			t.Cleanup(node.Stop)
		}
		return nodes[0], clients[0]
	}
	const keys = 500
	node, c := start(2, 9000, 0, 16383, 300, 4000, 12000)
	for i := range keys {
		expect(t, c, "OK", "SET", i, i)
	}
	eventually(t, "the shards to be balanced", func() bool {
		st := status(t, c)
		return len(st.Nodes) == 2 && st.Nodes[1].Shards > 0 && len(st.Planned)+len(st.Moves) == 0
	})
	expectAllSlotsAndKeys(t, node, c, keys)
	expect(t, c, "OK", "SAVE")
	node, c = start(1, 5, 11111, 0)
	expectAllSlotsAndKeys(t, node, c, keys)
}

// expectAllSlotsAndKeys checks that the slot map is complete and in order, and that SCAN finds n keys, each of which
// has its name as its value.
func expectAllSlotsAndKeys(t *testing.T, node *server.Node, c *redis.Client, n int) {
	t.Helper()
	clusterMode := redis.NewClient(&redis.Options{Addr: node.ClusterModeAddr().String(), ReadTimeout: clusterTimeout})
	defer clusterMode.Close()
	//nolint:staticcheck // Cluster clients still route by CLUSTER SLOTS, so its reply is what the test must check.
	ranges, err := clusterMode.ClusterSlots(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	next := 0
	for _, r := range ranges {
		if r.Start != next {
			t.Errorf("a range starts at slot %d, want %d", r.Start, next)
		}
		next = r.End + 1
	}
	found := 0
	for scan := c.Scan(t.Context(), 0, "", 20).Iterator(); scan.Next(t.Context()); found++ {
		expect(t, c, scan.Val(), "GET", scan.Val())
	}
	if next != topology.SlotCount || found != n {
		t.Errorf("found %d slots and %d keys, want %d and %d", next, found, topology.SlotCount, n)
	}
	expect(t, c, fmt.Sprint(n), "DBSIZE")
}
