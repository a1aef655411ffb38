package gateway_test

import (
	"fmt"
	"testing"
	"time"
)

// TestTickGoesOn: while its budget lasts, one tick removes all keys whose time has come and frees all that was deleted. One
// turn for each shard would take 4,000 keys a second.
func TestTickGoesOn(t *testing.T) {
	nodes, clients := troupe(t, 1, 2, false)
	c := clients[0]
	expect(t, c, "OK", "EVAL", "for i = 1, 50000 do redis.call('SADD', 'set', 'm' .. i) redis.call('SET', i, i, 'EX', 1000) end return 'OK'", 0)
	expect(t, c, "1", "UNLINK", "set")
	nodes[0].Node.Tick(time.Now().Add(time.Hour).UnixMilli(), long)
	if got := fmt.Sprint(info(t, c, "expired_keys"), info(t, c, "lazyfree_pending_objects")); got != "50000 0" {
		t.Errorf("keys that have expired, and values that are not freed: %s", got)
	}
}

// TestCopiesAreFreed: after FLUSHALL the copies give their memory back too, though nothing is written any more.
func TestCopiesAreFreed(t *testing.T) {
	configs := founders(t, 2)
	for i := range configs {
		configs[i].Cluster.Copies = 2
	}
	_, clients := together(t, configs)
	const much = 2 << 20
	expect(t, clients[0], "OK", "EVAL", "for i = 1, 100000 do redis.call('SET', i, string.rep('x', 100)) end return 'OK'", 0)
	eventually(t, "a copy", func() bool { return info(t, clients[0], "troupe_copies_used") > much })
	expect(t, clients[0], "OK", "FLUSHALL")
	eventually(t, "an empty copy", func() bool { return info(t, clients[0], "troupe_copies_used") < much/100 })
}
