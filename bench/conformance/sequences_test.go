package conformance

import (
	"os"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestRandomSequences checks that a node's replies and final keys match those of redis-server for random commands. See
// package sequences.
func TestRandomSequences(t *testing.T) {
	slowtest.Skip(t)
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	redis := target.StartRedis8(t, configurations[0].redisArgs...)
	troupe := os.Getenv(targetEnv)
	if troupe == "" {
		troupe = target.Start(t, configurations[0].troupe).Addr
	}
	const defaultSequences = 50
	sequences.Test(t, redis.Addr, []string{troupe}, defaultSequences)
}
