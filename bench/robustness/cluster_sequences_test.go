package robustness

import (
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestClusterRandomSequences checks that a cluster's replies and final keys match those of redis-server for random
// commands sent to varying nodes. See package sequences.
func TestClusterRandomSequences(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	redis := target.StartRedis8(t, "--enable-debug-command", "yes")
	var addrs []string
	for _, n := range startCluster(t, 3, "--enable-debug-command", "yes").nodes {
		addrs = append(addrs, n.addr())
	}
	const defaultCount = 20
	sequences.Test(t, redis.Addr, addrs, defaultCount)
}
