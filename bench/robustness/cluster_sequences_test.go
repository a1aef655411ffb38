package robustness

import (
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
)

// TestClusterAnswersAnySequence: whatever a client sends, now to one node and now to another, a cluster answers and has what a
// redis-server does. See the package sequences.
func TestClusterRandomSequences(t *testing.T) {
	t.Parallel()
	redis := target.StartRedis(t, "--enable-debug-command", "yes")
	var addrs []string
	for _, n := range startCluster(t, 3, "--enable-debug-command", "yes").nodes {
		addrs = append(addrs, n.addr())
	}
	const defaultCount = 20
	sequences.Test(t, redis.Addr, addrs, defaultCount)
}
