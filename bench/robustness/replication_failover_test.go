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

	"github.com/troupedb/troupe/gateway/session"
)

var kills = flag.Int("kills", 4, "how many nodes TestCopiesOutliveKills kills, one after the other")

// keptTwice starts a cluster of so many nodes that has so many keys, each with a copy, on disk.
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

// inSync waits until each of these nodes has as many copies of its data as there are to be.
func (c *cluster) awaitInSync(nodes ...*node) {
	c.t.Helper()
	c.await("copies in sync", func() string {
		st, err := nodes[0].status()
		if err != nil {
			return err.Error()
		}
		return missingReplicas(st)
	})
}

// copied starts a cluster whose shards have two copies.
func startReplicated(t *testing.T, nodes int) *cluster {
	t.Helper()
	c := startCluster(t, nodes, "--replication-factor", "2")
	c.awaitInSync(c.nodes...)
	return c
}

// TestCopiesOutliveKills: nodes are killed under load, one after the other, and started again. Nothing is lost that was
// acknowledged, no transaction is torn, and no key is refused.
func TestFailoverKeepsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	c := startPersistentReplicated(t, 3, 0)
	l := newDurabilityWorkload(t, c)
	defer l.report()
	for range *kills {
		l.start()
		time.Sleep(200*time.Millisecond + rand.N(500*time.Millisecond))
		victim := c.nodes[rand.IntN(len(c.nodes))]
		if rand.IntN(2) == 0 {
			killAndMeasureFailover(c, victim)
		} else {
			victim.kill()
			time.Sleep(rand.N(3 * time.Second)) // others may take over when the node is back
		}
		victim.start()
		victim.awaitStart()
		l.stop()
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		l.check()
	}
}

// killAndTime kills a node, and returns once its keys take writes again. It logs how long that took, and the longest time that a write
// of a key of another node has taken meanwhile, with its repetitions.
func killAndMeasureFailover(c *cluster, victim *node) {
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
	victim.kill()
	killed := time.Now()
	for i, n := range others {
		probes.Go(func() {
			for start := killed; !done.Load(); time.Sleep(5 * time.Millisecond) {
				ok := write(n, keys[n]) == ""
				if longest[i] = max(longest[i], time.Since(start)); ok {
					start = time.Now()
				}
			}
		})
	}
	c.await("a write", func() string { return write(others[0], keys[victim]) })
	took := time.Since(killed)
	done.Store(true)
	probes.Wait()
	c.t.Logf("its keys take writes again after %.2f s, those of others within %.2f s; it led the catalog: %v", took.Seconds(), slices.Max(longest).Seconds(), victim == leader)
}

var doubleFailures = flag.Int("doubles", 1, "how often TestHeirDies kills two nodes")

// TestHeirDies: with three copies a node is killed under load, and then the one that takes over from it: the first time as soon as it
// has, later up to three seconds after the first. Nothing is lost.
func TestFailoverSurvivesSecondFailure(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 5, "--replication-factor", "3")
	l := newDurabilityWorkload(t, c)
	defer l.report()
	for round := range *doubleFailures {
		c.awaitInSync(c.nodes...)
		st, ring := c.nodes[0].mustStatus(), slices.Clone(c.nodes)
		slices.SortFunc(ring, func(a, b *node) int { return int(memberOf(st, a.name).Number) - int(memberOf(st, b.name).Number) })
		at := rand.IntN(len(ring))
		ring = slices.Concat(ring[at:], ring[:at])
		key := c.keyOf(ring[0], "taken")
		ring[2].mustDo("SET", key, "before")
		l.start()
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
			t.Fatal("a key of the first node is lost")
		}
		c.start(ring[:2]...)
		l.stop()
		c.awaitBalanced(c.nodes...)
		c.awaitAllShardsUp()
		l.check()
	}
}

// TestCopiesServeOn: a node is killed, or stands still for longer than its lease; its keys are served on by others, also to
// clients that were blocked, and the history is that of one Redis.
func TestFailoverIsLinearizable(t *testing.T) {
	t.Parallel()
	for _, scenario := range []string{"the leader of the catalog is killed", "a follower is killed", "a follower stands still"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			c := startReplicated(t, 3)
			victim, others := c.awaitLeader()
			if scenario[0] == 'a' {
				victim, others = others[0], []*node{victim, others[1]}
			}
			q := startFaultHistory(c, testSeed(t), mixedPlacement(victim, others[0], others[1]), others...)
			time.Sleep(warmUp)
			if scenario == "a follower stands still" {
				victim.signal(syscall.SIGSTOP)
			} else {
				victim.kill()
			}
			failed := time.Now()
			c.awaitServed(others[0], q.keys[0])
			t.Logf("served again after %v", time.Since(failed))
			time.Sleep(warmUp)
			if scenario == "a follower stands still" {
				victim.signal(syscall.SIGCONT) // it starts anew
			} else {
				victim.start()
				victim.awaitStart()
			}
			c.awaitBalanced(c.nodes...)
			c.awaitInSync(c.nodes...)
			time.Sleep(warmUp)
			q.check(t)
			if limit := len(q.history) / 20; q.rejected > limit { // some, if the machine has kept a node from its lease
				t.Errorf("%d commands were refused", q.rejected)
			}
		})
	}
}

// TestWatchOverFailover: a client that watches keys of a node that dies gets no error, and its EXEC does not pass over a change.
func TestWatchAcrossFailover(t *testing.T) {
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
	failed := exec()
	do(t, client, "WATCH", key)
	if again := exec(); failed != "*-1" || again != "*1 [:2]" {
		t.Errorf("EXEC answers %s, and the next one %s", failed, again)
	}
}

// lacksCopies returns what copies a cluster does not have yet, "": it has all.
func missingReplicas(st *session.ClusterStatus) string {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; !n.Witness && (len(n.InSync) < st.ReplicationFactor-1 || len(n.Syncing) > 0) {
			return fmt.Sprintf("%s is copied by %v, and is to be by %v", n.Name, n.InSync, n.Syncing)
		}
	}
	for i := range st.Shards {
		if st.Shards[i].UnderReplicated {
			return fmt.Sprintf("shard %d has one copy", i)
		}
	}
	return ""
}
