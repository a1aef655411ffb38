package robustness

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// warmUp is how long clients run before a fault and after recovery.
const warmUp = 600 * time.Millisecond

// awaitLeader waits for a catalog leader, and returns it and the other nodes.
func (c *cluster) awaitLeader() (leader *node, others []*node) {
	c.t.Helper()
	c.await("a leader", func() string {
		st := c.nodes[0].mustStatus()
		if leader = nil; st.Leader == 0 {
			return "no leader"
		}
		others = nil
		for _, n := range c.nodes {
			if m := memberOf(st, n.name); m != nil && m.Number == st.Leader {
				leader = n
			} else {
				others = append(others, n)
			}
		}
		return ""
	})
	return leader, others
}

// awaitState waits until observer reports subject in the given state.
func (c *cluster) awaitState(observer, subject *node, state string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s to report %s as %s", observer.name, subject.name, state), func() string {
		st, err := observer.status()
		if err != nil {
			return err.Error()
		}
		if m := memberOf(st, subject.name); m == nil || m.State != state {
			return fmt.Sprintf("%+v", m)
		}
		return ""
	})
}

// awaitServed waits until key can be read through the given node.
func (c *cluster) awaitServed(from *node, key string) {
	c.t.Helper()
	c.await(key+" to be served", func() string {
		v, err := from.do("EXISTS", key)
		if err != nil || v.Kind == client.Error {
			return fmt.Sprint(v.Format(), err)
		}
		return ""
	})
}

// keyInFirstShard returns a key with the given prefix that belongs to the first shard whose primary is n.
func (c *cluster) keyInFirstShard(n *node, prefix string) string {
	c.t.Helper()
	st := n.mustStatus()
	for _, s := range st.Shards {
		if s.Primary == st.Self {
			return keyInShard(prefix, s.Shard, len(st.Shards))
		}
	}
	c.t.Fatalf("%s has no shards", n.name)
	return ""
}

// mixedPlacement places string and list keys on both the victim and the other nodes.
func mixedPlacement(victim, b, d *node) [historyKeys]*node {
	return [historyKeys]*node{victim, b, victim, d, d, b}
}

var victimKeys = []int{0, 2} // the keys that mixedPlacement puts on the victim

// TestClusterSurvivesKill kills a node in a cluster without replication. Keys on other nodes stay available. Commands
// on the node's own keys fail promptly, and its shards are empty when it restarts.
func TestClusterSurvivesKill(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, scenario := range []string{"the catalog leader", "a follower"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, "--replication-factor", "1")
			c.expectedError = "data lost"
			c.start(c.nodes...)
			populate(t, c.nodes[0], 2000) // populate early, because nodes report their key counts only periodically
			c.awaitBalanced(c.nodes...)
			victim, others := c.awaitLeader()
			if scenario == "a follower" {
				victim, others = others[0], []*node{victim, others[1]}
			}
			lost := memberOf(victim.mustStatus(), victim.name).Shards
			fh := startFaultHistory(c, testSeed(t), mixedPlacement(victim, others[0], others[1]), c.nodes...)
			time.Sleep(warmUp)
			killed := time.Now()
			victim.kill()
			c.awaitState(others[0], victim, "down")
			c.awaitState(others[1], victim, "down")
			t.Logf("detected as down after %v", time.Since(killed))
			if v, err := others[0].do("GET", fh.keys[0]); err != nil ||
				!strings.HasPrefix(string(v.Text), "CLUSTERDOWN") {
				t.Errorf("GET of a key on a node that is down: %s %v", v.Format(), err)
			}
			time.Sleep(warmUp)
			victim.start()
			victim.awaitStart()
			c.awaitServed(others[0], fh.keys[0])
			c.awaitServed(others[0], fh.keys[2])
			fh.recordLoss(killed, victimKeys...)
			c.awaitBalanced(c.nodes...)
			time.Sleep(warmUp)
			fh.check(t)
			checkLossReported(t, others[0], victim, lost, killed)
		})
	}
}

// checkLossReported checks that the cluster status reports the loss of a killed node's shards, with the time of the
// loss and an estimate of the lost keys.
func checkLossReported(t *testing.T, from, victim *node, shards int, killed time.Time) {
	t.Helper()
	st, keys, seen := from.mustStatus(), int64(0), 0
	for _, s := range st.Shards {
		if s.LostAt == 0 {
			continue
		}
		seen++
		keys += s.LostKeys
		if at := time.UnixMilli(s.LostAt); at.Before(killed) || at.After(time.Now()) {
			t.Errorf("shard %d lost its data at %v, but the node was killed at %v", s.Shard, at, killed)
		}
	}
	if seen != shards || keys == 0 {
		t.Errorf("%d shards of %s report data loss, with %d keys in total; want %d shards",
			seen, victim.name, keys, shards)
	}
}

// TestClusterRemovesFailedNode kills and removes a node in a cluster without replication. Its shards must reopen,
// empty, on the other nodes.
func TestClusterRemovesFailedNode(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "1")
	c.expectedError = "data lost"
	victim, a, b := c.nodes[2], c.nodes[0], c.nodes[1]
	populate(t, a, 2000)
	lost := memberOf(victim.mustStatus(), victim.name).Shards
	fh := startFaultHistory(c, testSeed(t), mixedPlacement(victim, a, b), a, b)
	time.Sleep(warmUp)
	if v, err := a.do("TROUPE", "REMOVE", victim.name); err != nil || v.Kind != client.Error {
		t.Errorf("removing a node that is up: got %s %v, want an error", v.Format(), err)
	}
	killed := time.Now()
	victim.kill()
	c.removeNode(a, victim)
	c.awaitServed(b, fh.keys[0])
	c.awaitServed(b, fh.keys[2])
	fh.recordLoss(killed, victimKeys...)
	c.awaitBalanced(a, b)
	time.Sleep(warmUp)
	fh.check(t)
	checkLossReported(t, a, victim, lost, killed)
	victim.start() // it joins as a new node
	victim.awaitStart()
	c.awaitBalanced(c.nodes...)
}

// removeNode removes a failed node. It retries, because the status may report the node as down slightly before TROUPE
// REMOVE considers it down.
func (c *cluster) removeNode(via, victim *node) {
	c.t.Helper()
	c.awaitState(via, victim, "down")
	c.await("TROUPE REMOVE to succeed", func() string {
		v, err := via.do("TROUPE", "REMOVE", victim.name, "YES")
		if bytes.Contains(v.Text, []byte("only when it is down")) {
			return v.Format()
		} else if err != nil || v.Kind == client.Error {
			c.t.Fatalf("TROUPE REMOVE: %s %v", v.Format(), err)
		}
		return ""
	})
}

const pauseDuration = 10 * time.Second

// pause stops a node with SIGSTOP and exempts its clients from the latency limit.
func (fh *faultHistory) pause(victim *node) {
	fh.mu.Lock()
	fh.paused = victim
	fh.mu.Unlock()
	victim.signal(syscall.SIGSTOP)
}

// TestClusterSurvivesPause checks that a paused node is marked down and that no data is lost after it resumes.
func TestClusterSurvivesPause(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, scenario := range []string{"the catalog leader", "a follower"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 3)
			victim, others := c.awaitLeader()
			if scenario == "a follower" {
				victim, others = others[0], []*node{victim, others[1]}
			}
			// The victim's clients stall for as long as it is paused.
			fh := startFaultHistory(c, testSeed(t), mixedPlacement(victim, others[0], others[1]), c.nodes...)
			time.Sleep(warmUp)
			fh.pause(victim)
			paused := time.Now()
			c.awaitState(others[0], victim, "down")
			time.Sleep(pauseDuration - time.Since(paused))
			victim.signal(syscall.SIGCONT)
			c.awaitState(others[0], victim, "up")
			c.awaitServed(others[0], fh.keys[0])
			time.Sleep(warmUp)
			fh.check(t) // no loss is recorded, so all data must survive
			for _, s := range others[0].mustStatus().Shards {
				if s.LostAt != 0 {
					t.Errorf("shard lost data: %+v", s)
				}
			}
		})
	}
}

// TestRemovedNodeIsFenced removes a node while it is paused, and checks that it does not serve its stale data after it
// resumes.
func TestRemovedNodeIsFenced(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3)
	victim, a := c.nodes[2], c.nodes[0]
	victimNumber := memberOf(a.mustStatus(), victim.name).Number
	var keys []string
	for _, s := range a.mustStatus().Shards {
		if s.Primary == victimNumber {
			keys = append(keys, keyInShard("fenced:", s.Shard, len(a.mustStatus().Shards)))
		}
	}
	for _, k := range keys {
		a.mustDo("SET", k, "old")
	}
	var conns []*client.Conn
	for range 20 {
		conns = append(conns, dial(t, victim.addr()))
		do(t, conns[len(conns)-1], "PING")
	}
	victim.signal(syscall.SIGSTOP)
	defer victim.signal(syscall.SIGCONT)
	c.removeNode(a, victim)
	for _, k := range keys {
		c.awaitServed(a, k)
		a.mustDo("SET", k, "new")
	}
	// These commands are waiting in the victim's socket buffers when it resumes.
	for i, conn := range conns {
		send(t, conn, "GET", keys[i%len(keys)])
		send(t, conn, "SET", keys[i%len(keys)], "lost?")
		send(t, conn, "MGET", keys[0], keys[len(keys)-1])
	}
	victim.signal(syscall.SIGCONT)
	accepted := map[string]bool{}
	for i, conn := range conns {
		get, set, mget := receive(t, conn), receive(t, conn), receive(t, conn)
		if strings.Contains(get, "old") || strings.Contains(mget, "old") {
			t.Errorf("the removed node served stale data: %s, %s, %s", get, set, mget)
		}
		accepted[keys[i%len(keys)]] = accepted[keys[i%len(keys)]] || set == "+OK"
	}
	for _, k := range keys {
		want := "new"
		if accepted[k] {
			want = "lost?"
		}
		c.awaitServed(a, k)
		if got := a.mustDo("GET", k); got != want {
			t.Errorf("%s is %q, want %q", k, got, want)
		}
	}
	c.awaitBalanced(c.nodes...)
}
