package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
)

var kills = flag.Int("kills", 4, "number of nodes that TestFailoverKeepsAcknowledgedWrites kills, one at a time")

// startPersistentReplicated starts a persistent cluster with a replication factor of 2 and stores the given number of
// keys.
func startPersistentReplicated(t *testing.T, nodes, keys int, flags ...string) *cluster {
	t.Helper()
	c := newCluster(t, nodes, append([]string{"--replication-factor", "2"}, flags...)...)
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	populate(t, c.nodes[0], keys)
	return c
}

// awaitInSync waits until nodes[0] reports that all data is fully replicated.
func (c *cluster) awaitInSync(nodes ...*node) {
	c.t.Helper()
	c.await("replicas to be in sync", func() string {
		st, err := nodes[0].status()
		if err != nil {
			return err.Error()
		}
		return missingReplicas(st)
	})
}

// startReplicated starts a cluster with a replication factor of 2 and waits until its replicas are in sync.
func startReplicated(t *testing.T, nodes int) *cluster {
	t.Helper()
	c := startCluster(t, nodes, "--replication-factor", "2")
	c.awaitInSync(c.nodes...)
	return c
}

// TestFailoverKeepsAcknowledgedWrites kills and restarts nodes one at a time under load. The clients' history must
// have no anomaly.
func TestFailoverKeepsAcknowledgedWrites(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 0)
	seed := testSeed(t)
	for round := range *kills {
		wl := c.startWorkloads(seed + uint64(round))
		time.Sleep(200*time.Millisecond + rand.N(500*time.Millisecond))
		victim := c.nodes[rand.IntN(len(c.nodes))]
		if rand.IntN(2) == 0 {
			measureFailover(c, victim, victim.kill)
		} else {
			victim.kill()
			time.Sleep(rand.N(3 * time.Second)) // the restart may race with the failover
		}
		victim.start()
		victim.awaitStart()
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		wl.check()
	}
}

// measureFailover calls fail and returns once the victim's keys accept writes again. It logs how long that took. It
// also logs the highest write latency during the failover, including retries, for keys on the other nodes.
func measureFailover(c *cluster, victim *node, fail func()) {
	leader, _ := c.awaitLeader()
	keys := map[*node]string{}
	for _, n := range c.nodes {
		keys[n] = c.keyOf(n, "probe")
	}
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == victim })
	write := func(via *node, key string) string {
		if v, err := via.do("SET", key, "v"); string(v.Text) != "OK" {
			return fmt.Sprint(v.Format(), err)
		}
		return ""
	}
	var done atomic.Bool
	var probes sync.WaitGroup
	longest := make([]time.Duration, len(others))
	defer probes.Wait()
	defer done.Store(true)
	fail()
	failed := time.Now()
	for i, n := range others {
		probes.Go(func() {
			for start := failed; !done.Load(); time.Sleep(5 * time.Millisecond) {
				ok := write(n, keys[n]) == ""
				if longest[i] = max(longest[i], time.Since(start)); ok {
					start = time.Now()
				}
			}
		})
	}
	c.await("a write", func() string { return write(others[0], keys[victim]) })
	took := time.Since(failed)
	done.Store(true)
	probes.Wait()
	c.t.Logf("failover took %.2f s; writes to other nodes took up to %.2f s; victim was catalog leader: %v",
		took.Seconds(), slices.Max(longest).Seconds(), victim == leader)
}

var doubleFailures = flag.Int("doubles", 1, "number of double failures in TestFailoverSurvivesSecondFailure")

// TestFailoverSurvivesSecondFailure runs with a replication factor of 3. It kills a primary under load, and then kills
// the replica that is promoted in its place. Even rounds kill the replica right after its promotion, and odd rounds
// kill it up to three seconds after the primary. No data may be lost.
func TestFailoverSurvivesSecondFailure(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 5, "--replication-factor", "3")
	seed := testSeed(t)
	for round := range *doubleFailures {
		c.awaitInSync(c.nodes...)
		st, ring := c.nodes[0].mustStatus(), slices.Clone(c.nodes)
		slices.SortFunc(ring, func(a, b *node) int {
			return int(memberOf(st, a.name).Number) - int(memberOf(st, b.name).Number)
		})
		at := rand.IntN(len(ring))
		ring = slices.Concat(ring[at:], ring[:at])
		key := c.keyOf(ring[0], "taken")
		ring[2].mustDo("SET", key, "before")
		wl := c.startWorkloads(seed + uint64(round))
		time.Sleep(warmUp)
		ring[0].kill()
		if round%2 == 0 {
			c.awaitServed(ring[1], key)
		} else {
			time.Sleep(rand.N(3 * time.Second))
		}
		ring[1].kill()
		c.awaitServed(ring[2], key)
		if got := ring[2].mustDo("EXISTS", key); got != "1" {
			t.Fatal("a key of the first killed node was lost")
		}
		c.start(ring[:2]...)
		c.awaitBalanced(c.nodes...)
		c.awaitAllShardsUp()
		wl.check()
	}
}

// TestFailoverIsLinearizable kills a node or pauses it for longer than its lease. The other nodes must then serve its
// keys, including to clients that are blocked on them, and the history must be linearizable.
func TestFailoverIsLinearizable(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, scenario := range []string{"the catalog leader is killed", "a follower is killed", "a follower is paused"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			c := startReplicated(t, 3)
			victim, others := c.awaitLeader()
			if scenario[0] == 'a' {
				victim, others = others[0], []*node{victim, others[1]}
			}
			fh := startFaultHistory(c, testSeed(t), mixedPlacement(victim, others[0], others[1]), others...)
			time.Sleep(warmUp)
			if scenario == "a follower is paused" {
				victim.signal(syscall.SIGSTOP)
			} else {
				victim.kill()
			}
			failed := time.Now()
			c.awaitServed(others[0], fh.keys[0])
			t.Logf("keys were available again after %v", time.Since(failed))
			time.Sleep(warmUp)
			if scenario == "a follower is paused" {
				victim.signal(syscall.SIGCONT) // it restarts as a new incarnation
			} else {
				victim.start()
				victim.awaitStart()
			}
			c.awaitBalanced(c.nodes...)
			c.awaitInSync(c.nodes...)
			time.Sleep(warmUp)
			fh.check(t)
			// Allow a few rejections, because an overloaded machine can delay a lease renewal.
			if limit := len(fh.history) / 20; fh.rejected > limit {
				t.Errorf("%d commands were rejected", fh.rejected)
			}
		})
	}
}

// TestWatchAcrossFailover watches a key whose primary then fails. The client must get no error, and its EXEC must abort
// because the key was changed.
func TestWatchAcrossFailover(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startReplicated(t, 3)
	victim, via := c.nodes[0], c.nodes[1]
	key, client := c.keyOf(victim, "watched"), dial(t, via.addr())
	do(t, client, "WATCH", key)
	via.mustDo("SET", key, "1")
	victim.kill()
	exec := func() string {
		do(t, client, "MULTI")
		do(t, client, "INCR", key)
		return do(t, client, "EXEC")
	}
	c.awaitServed(via, key)
	firstReply := exec()
	do(t, client, "WATCH", key)
	if retried := exec(); firstReply != "*-1" || retried != "*1 [:2]" {
		t.Errorf("EXEC replied %s, and the next EXEC replied %s", firstReply, retried)
	}
}

// missingReplicas describes the first missing replica in st. It returns "" if the cluster is fully replicated.
func missingReplicas(st *control.ClusterStatus) string {
	for i := range st.Shards {
		if s := &st.Shards[i]; s.UnderReplicated || len(s.InSync) < st.ReplicationFactor-1 || len(s.Syncing) > 0 {
			return fmt.Sprintf("shard %d has in-sync replicas %v and syncing replicas %v", i, s.InSync, s.Syncing)
		}
	}
	return ""
}
