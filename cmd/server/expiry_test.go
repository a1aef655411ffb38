package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestTickGoesOn: while its budget lasts, one tick removes all keys whose time has come and frees all that was deleted. One
// turn for each shard would take 4,000 keys a second.
func TestTickUsesItsWholeBudget(t *testing.T) {
	nodes, clients := startStaticCluster(t, 1, 2, false)
	c := clients[0]
	const fill = "for i = ARGV[1] + 1, ARGV[1] + 1000 do redis.call('SADD', 'set', 'm' .. i) redis.call('SET', i, i, 'EX', 1000) end return 'OK'"
	for batch := range 20 {
		expect(t, c, "OK", "EVAL", fill, 0, batch*1000)
	}
	expect(t, c, "1", "UNLINK", "set")
	nodes[0].Node.Tick(time.Now().Add(time.Hour).UnixMilli(), longTimeout)
	if got := fmt.Sprint(info(t, c, "expired_keys"), info(t, c, "lazyfree_pending_objects")); got != "20000 0" {
		t.Errorf("keys that have expired, and values that are not freed: %s", got)
	}
}

// TestCopiesAreFreed: after FLUSHALL the copies give their memory back too, though nothing is written any more.
func TestReplicasFreeMemoryAfterFlush(t *testing.T) {
	configs := bootstrapConfigs(t, 2)
	for i := range configs {
		configs[i].Cluster.ReplicationFactor = 2
	}
	_, clients := maxIdleChunks(t, configs)
	const much = 1 << 20
	for batch := range 60 { // far more keys a shard than one record frees
		args := []any{"MSET"}
		for i := range 1000 {
			args = append(args, batch*1000+i, strings.Repeat("x", 100))
		}
		expect(t, clients[0], "OK", args...)
	}
	eventually(t, "a copy", func() bool { return info(t, clients[0], "troupe_replica_memory") > much })
	expect(t, clients[0], "OK", "FLUSHALL")
	eventually(t, "an empty copy", func() bool { return info(t, clients[0], "troupe_replica_memory") < much/100 })
}
