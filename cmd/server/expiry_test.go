package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// TestTickUsesItsWholeBudget verifies that a single tick removes all expired keys and frees all deleted values if its
// time budget allows. If a tick made only one pass over each shard, it would handle just 4,000 keys a second.
func TestTickUsesItsWholeBudget(t *testing.T) {
	t.Parallel()
	sim := clock.NewSimulated("boot")
	nodes, clients := startStaticCluster(t, 1, 2, false, func(cfg *server.Config) { cfg.Clock = sim.Clock() })
	c := clients[0]
	const fill = "for i = ARGV[1] + 1, ARGV[1] + 1000 do redis.call('SADD', 'set', 'm' .. i) redis.call('SET', i, i, " +
		"'EX', 1000) end return 'OK'"
	for batch := range 20 {
		expect(t, c, "OK", "EVAL", fill, 0, batch*1000)
	}
	expect(t, c, "1", "UNLINK", "set")
	sim.Pause() // The node's own ticks must not share the work.
	defer sim.Resume()
	sim.SetOffset(time.Hour)
	nodes[0].Coordinator.Shards.Tick(sim.Clock().UnixMilli(), longTimeout)
	if got := fmt.Sprint(infoInt(t, c, "expired_keys"), infoInt(t, c, "lazyfree_pending_objects")); got != "20000 0" {
		t.Errorf("expired keys and pending lazy frees: got %s, want 20000 0", got)
	}
}

// TestRestoreOfExpiredValue verifies that a value that has already expired counts as an expired key, as in Redis 8.8.
func TestRestoreOfExpiredValue(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 2, false)
	c, payload := clients[0], rdb.AppendFooter([]byte("\x00\x01v"))
	expect(t, c, "OK", "SET", "old", "v")
	for _, key := range []string{"old", "new"} {
		expect(t, c, "OK", "RESTORE", key, 1, payload, "ABSTTL", "REPLACE")
	}
	expect(t, c, "0", "DBSIZE")
	if got := infoInt(t, c, "expired_keys"); got != 2 {
		t.Errorf("expired keys: got %d, want 2", got)
	}
}

// TestReplicasFreeMemoryAfterFlush verifies that replicas release their memory after FLUSHALL, even if no further
// writes arrive.
func TestReplicasFreeMemoryAfterFlush(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 2)
	for i := range configs {
		configs[i].Cluster.ReplicationFactor = 2
	}
	nodes, clients := joinAll(t, configs)
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	const threshold = 1 << 20
	for batch := range 60 { // far more keys per shard than a replica frees while applying one record
		args := []any{"MSET"}
		for i := range 1000 {
			args = append(args, batch*1000+i, strings.Repeat("x", 100))
		}
		expect(t, clients[0], "OK", args...)
	}
	eventually(t, "the keys to be replicated", func() bool {
		return infoInt(t, clients[0], "troupe_replica_memory") > threshold
	})
	expect(t, clients[0], "OK", "FLUSHALL")
	eventually(t, "the replica to be freed", func() bool {
		return infoInt(t, clients[0], "troupe_replica_memory") < threshold/100
	})
}
