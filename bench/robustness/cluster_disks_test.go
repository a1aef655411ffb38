package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
)

// TestClusterKeepsDataAcrossRestarts kills or terminates one, two or all persistent nodes at nearly the same time,
// possibly while shards are moving, and restarts them in random order. All acknowledged writes must survive. The
// -crashes flag sets the number of rounds.
func TestClusterKeepsDataAcrossRestarts(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startWithDirs(t, 3)
	rng := rand.New(rand.NewPCG(testSeed(t), 1))
	var workloads []*traffic
	for round := range *crashes {
		written := startTraffic(t, uint64(round), 1, c.nodes...)
		time.Sleep(time.Duration(200+rng.IntN(500)) * time.Millisecond)
		written.stop()
		workloads = append(workloads, written)
		var events []string
		var stopped []*node
		for _, i := range rng.Perm(3)[:1+rng.IntN(3)] {
			n, sig := c.nodes[i], syscall.SIGKILL
			if rng.IntN(3) == 0 {
				sig = syscall.SIGTERM
			}
			n.signal(sig)
			events, stopped = append(events, n.name+" "+sig.String()), append(stopped, n)
			time.Sleep(time.Duration(rng.IntN(2)*rng.IntN(1500)) * time.Millisecond)
		}
		t.Logf("round %d: %s", round, strings.Join(events, ", "))
		for _, n := range stopped {
			<-n.done
		}
		rng.Shuffle(len(stopped), func(i, j int) { stopped[i], stopped[j] = stopped[j], stopped[i] })
		for _, n := range stopped {
			n.start()
			time.Sleep(time.Duration(rng.IntN(800)) * time.Millisecond)
		}
		for _, n := range stopped {
			n.awaitStart()
		}
		c.awaitAllShardsUp()
		for _, written := range workloads {
			written.verify(c.nodes[rng.IntN(3)])
		}
		if t.Failed() {
			return
		}
	}
}

// awaitAllShardsUp waits until every node sees all members and all shards available. It fails the test if any shard
// lost data.
func (c *cluster) awaitAllShardsUp() {
	c.t.Helper()
	for _, n := range c.nodes {
		c.await("all shards to be available at "+n.name, func() string {
			st, err := n.status()
			if err != nil || len(st.Nodes) != len(c.nodes) {
				return fmt.Sprint(st, err)
			}
			if i := slices.IndexFunc(st.Shards, func(s control.ShardStatus) bool { return !s.Up }); i >= 0 {
				return fmt.Sprintf("%+v", st.Shards[i])
			}
			for _, s := range st.Shards {
				if s.LostAt != 0 {
					c.t.Fatalf("lost %d keys of shard %d", s.LostKeys, s.Shard)
				}
			}
			return ""
		})
	}
}
