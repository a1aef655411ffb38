package robustness

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/slot"
)

// TestClusterResolvesTransactionsAfterCrash kills a node while it is coordinating and participating in transactions.
// Each transaction must be atomic on the surviving nodes, and no locks may remain once the node has restarted.
func TestClusterResolvesTransactionsAfterCrash(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	seed := testSeed(t)
	c := startCluster(t, 3, "--replication-factor", "1") // with replication, hardly any transaction would fail
	c.expectedError = "data lost"
	for round := range *crashes {
		victim, others := c.awaitLeader()
		if round%2 == 0 {
			victim, others = others[0], []*node{others[1], victim}
		}
		st := victim.mustStatus()
		number := memberOf(st, victim.name).Number
		wl := c.startWorkloads(seed + uint64(round))
		time.Sleep(500 * time.Millisecond)
		victim.kill()
		c.awaitState(others[0], victim, "down")
		time.Sleep(warmUp)
		victim.start()
		victim.awaitStart()
		c.awaitBalanced(c.nodes...)
		h := wl.checkWith(history.CheckOptions{Lost: func(key string) bool {
			return st.Shards[int(slot.Of([]byte(key)))*len(st.Shards)/slotCount].Primary == number
		}})
		if h.Count(history.NotExecuted) == 0 {
			t.Error("the test is inconclusive, because no operation was rejected")
		}
		for _, op := range h.Ops {
			if op.End.Sub(op.Start) >= clusterTimeout {
				t.Errorf("an operation got no reply: %v", op)
			}
		}
	}
}
