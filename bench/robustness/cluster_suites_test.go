package robustness

import (
	"fmt"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestClusterBehavesLikeSingleRedis runs the single-node test suites against every node of a cluster, using clients
// that are unaware of the other nodes.
func TestClusterBehavesLikeSingleRedis(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const shards, rounds = 16, 3
	seed := testSeed(t)
	c := startCluster(t, 3)
	for i, n := range c.nodes {
		t.Run(fmt.Sprintf("go-redis at %s", n.name), func(t *testing.T) { checkGoRedis(t, n.addr(), 2+i%2) })
	}
	t.Run("histories across all nodes", func(t *testing.T) {
		for i := range uint64(rounds) {
			h := recordClusterHistory(t, []string{c.nodes[0].addr(), c.nodes[1].addr(), c.nodes[2].addr()}, seed+i)
			if result := porcupine.CheckOperationsTimeout(model, h, checkerTimeout); result != porcupine.Ok {
				t.Errorf("history of -seed %d: %s", seed+i, result)
				explainFailure(t, withPending(model, func(s state, input any) state {
					s.run(input.(operation))
					return s
				}), h)
			}
		}
	})
	t.Run("matches redis-server", func(t *testing.T) {
		redisAddr := target.StartRedis8(t).Addr
		for i := range uint64(rounds) {
			addr := c.nodes[i%3].addr()
			compareBlockingScript(t, redisAddr, addr, seed+i)
			compareWatchScript(t, redisAddr, addr, shards, seed+i)
			compareSorts(t, redisAddr, addr, seed+i)
		}
	})
}
