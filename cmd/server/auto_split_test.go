package server_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
)

// startSplitting starts a cluster of one shard with the given settings, and returns the first node and its client.
func startSplitting(t *testing.T, n int, settings map[string]string) (*server.Node, *redis.Client) {
	slowtest.Skip(t)
	t.Parallel()
	configs := bootstrapConfigs(t, n)
	for i := range configs {
		configs[i].Shards, configs[i].Settings = 1, settings
	}
	nodes, clients := joinAll(t, configs)
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	return nodes[0], clients[0]
}

// awaitPlannedSplit waits until a split is planned for the given reason, and then makes it start without further delay.
// It returns once the cluster has more than one shard.
func awaitPlannedSplit(t *testing.T, c *redis.Client, reason string) (st *control.ClusterStatus) {
	t.Helper()
	eventually(t, "a split for "+reason, func() bool {
		if st = status(t, c); len(st.Planned) > 0 && len(st.Shards) == 1 {
			if m := st.Planned[0]; m.Reason != reason || m.SplitAt == 0 {
				t.Fatalf("planned %+v, want a split for %s", m, reason)
			}
			c.Do(t.Context(), "TROUPE", "REBALANCE") // A failure only delays the split.
		}
		return len(st.Shards) > 1
	})
	return st
}

// keysBelow returns n keys whose slots are below limit.
func keysBelow(limit uint16, n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := strconv.Itoa(i); slot.Of([]byte(key)) < limit {
			keys = append(keys, key)
		}
	}
	return keys
}

func TestAutoSplitForBalance(t *testing.T) {
	node, c := startSplitting(t, 3, map[string]string{"auto-split": "NO"})
	const keys = 300
	for i := range keys {
		expect(t, c, "OK", "SET", i, i)
	}
	eventually(t, "the first replica", func() bool { return len(status(t, c).Shards[0].InSync) > 0 })
	if st := status(t, c); len(st.Planned) > 0 {
		t.Fatalf("planned %+v although auto-split is off", st.Planned)
	}
	expect(t, c, "OK", "CONFIG", "SET", "auto-split", "yes")
	awaitPlannedSplit(t, c, "slot_count")
	eventually(t, "the slots to be balanced", func() bool {
		st, slots := status(t, c), make([]int, 3)
		for _, s := range st.Shards {
			slots[s.Primary-1] += s.LastSlot - s.FirstSlot + 1
		}
		return slices.Max(slots) <= topology.SlotCount/3*11/10 && len(st.Planned)+len(st.Moves) == 0
	})
	expectAllSlotsAndKeys(t, node, c, keys)
}

func TestAutoSplitForSize(t *testing.T) {
	_, c := startSplitting(t, 1, nil)
	for _, key := range keysBelow(2000, 2000) {
		expect(t, c, "3000", "SETRANGE", key, 2999, "x")
	}
	expect(t, c, "OK", "CONFIG", "SET", "auto-split-size", "5mb")
	if at := awaitPlannedSplit(t, c, "shard_size").Shards[1].FirstSlot; at < 700 || at > 1300 {
		t.Errorf("the shard split at slot %d, but its median is near 1000", at)
	}
	expect(t, c, "2000", "DBSIZE")
}

func TestLargeSlotIsReportedInsteadOfSplit(t *testing.T) {
	_, c := startSplitting(t, 1, map[string]string{"auto-split-size": "2mb"})
	for i := range 30 {
		expect(t, c, "100000", "SETRANGE", fmt.Sprint("{tenant}", i), 99_999, "x")
		expect(t, c, "OK", "SET", i, i)
	}
	eventually(t, "a finding that names the hash tag", func() bool {
		var nodes []stats.NodeReport
		text, err := c.Do(t.Context(), "TROUPE", "STATS", 1, 0).Text()
		if err := errors.Join(err, json.Unmarshal([]byte(text), &nodes)); err != nil {
			t.Fatal(err)
		}
		findings := health.Evaluate(&health.Cluster{Status: status(t, c), Nodes: nodes})
		return slices.ContainsFunc(findings, func(f health.Finding) bool {
			return f.Name == "large_slot" && strings.Contains(f.Detail, "{tenant}")
		})
	})
	if st := status(t, c); len(st.Shards) > 1 || len(st.Planned) > 0 {
		t.Errorf("%d shards, planned %+v", len(st.Shards), st.Planned)
	}
}

func TestAutoSplitForHeat(t *testing.T) {
	slowtest.Nightly(t)
	node, c := startSplitting(t, 1, nil)
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	load.Go(func() {
		for keys := keysBelow(2000, 500); t.Context().Err() == nil; {
			// Sleeping on the shard makes it busy however little CPU time the test gets.
			node.Coordinator.Shards.Get(0).TestingSend(func(*engine.Engine) { time.Sleep(70 * time.Millisecond) })
			pipe := c.Pipeline()
			for _, key := range keys {
				pipe.Incr(t.Context(), key)
			}
			if _, err := pipe.Exec(t.Context()); err != nil && t.Context().Err() == nil {
				t.Error(err)
				return
			}
		}
	})
	if at := awaitPlannedSplit(t, c, "shard_load").Shards[1].FirstSlot; at >= 2000 {
		t.Errorf("the shard split at slot %d, but all commands are below slot 2000", at)
	}
}
