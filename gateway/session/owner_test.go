package session_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/slot"
)

// In these tests, node 0 has the client and node 1 owns the keys.

// lockKey makes a transaction hold the lock on a key until unlock is called.
func (tc *testCluster) lockKey(key string) (unlock func()) {
	index := testSlots.Shard(slot.Of([]byte(key)))
	node := tc.nodes[tc.topo.Assignments[index].Primary-1]
	id := node.Coordinator.Env.NewID(time.Now().UnixMilli() - 1000)
	run := func(kind engine.TaskKind) {
		task := &engine.Task{Kind: kind, Saga: id, Attempt: 1, First: true, Work: engine.Work{
			Shard: index, Locks: []engine.Lock{{Key: locks.Key{Name: key}}},
		}}
		node.Coordinator.Shards.Get(index).TestingCall(func(e *engine.Engine) { e.HandleTask(task) })
	}
	run(engine.TaskRun)
	return func() { run(engine.TaskAbort) }
}

// awaitParked calls send, and waits until a call has been parked on the given node.
func (tc *testCluster) awaitParked(node int, send func()) {
	tc.t.Helper()
	parks := &tc.nodes[node].Server.Stats.ParkedCalls
	before := parks.Load()
	send()
	tc.await("a call to be parked", func() bool { return parks.Load() > before })
}

// expectNoRemoteRounds fails the test if the node has held locks across the network.
func (tc *testCluster) expectNoRemoteRounds(node int) {
	tc.t.Helper()
	if n := tc.nodes[node].Coordinator.Env.RemoteRounds.Load(); n > 0 {
		tc.t.Errorf("node %d has sent %d rounds to other nodes", node, n)
	}
}

const incrScript = "return(redis.call('INCR',KEYS[1]))"

func TestOwnerWaitsForLocks(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c, key := tc.dial(0), keyInShard(1, 1)
		unlock := tc.lockKey(key)
		const pairs = 100
		pair := slices.Concat(encodeCommand("EVAL", incrScript, "1", key), encodeCommand("INCR", key))
		tc.awaitParked(1, func() { c.send(bytes.Repeat(pair, pairs)) })
		unlock()
		for i := range 2 * pairs {
			if got, want := c.read(), fmt.Sprint(":", i+1); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		tc.expectNoRemoteRounds(0)
	})
}

func TestOwnerCompletesScripts(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c, key := tc.dial(0), keyInShard(1, 1)
		for i, first := range []string{
			"redis.call('TIME') redis.call('PING') ",
			"redis.call('INCR', ARGV[1]) ", // This key is on a third node.
			"for i = 1, 2000000 do end ",   // This takes too long for an event loop.
		} {
			if got := c.do("EVAL", first+incrScript, "1", key, keyInShard(2, 1)); got != fmt.Sprint(":", i+1) {
				t.Errorf("%s: got %q", first, got)
			}
		}
		c.expect("MULTI", "+OK", "PING", "+QUEUED", "INCR "+key, "+QUEUED", "EXEC", "*[+PONG :4]")
		tc.expectNoRemoteRounds(0)
	})
}

// A script that needs its client's node is rolled back and returned, however far it has got.
func TestOwnerReturnsScripts(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	c, key, runs := tc.dial(0), keyInShard(1, 1), 0
	c.expect("ACL SETUSER u on nopass ~* +@all -lpush", "+OK", "AUTH u x", "+OK")
	for _, first := range []string{"", "redis.call('GET', ARGV[1])", "for i = 1, 2000000 do end"} {
		for _, last := range []string{"'SELECT', 1", "'INFO'", "'DBSIZE'", "'LPUSH', KEYS[1], 1"} {
			runs++
			script := "local n = redis.call('INCR', KEYS[1]) " + first + " redis.pcall(" + last + ") return n"
			if got := c.do("EVAL", script, "1", key, keyInShard(2, 1)); got != fmt.Sprint(":", runs) {
				t.Errorf("%s: got %q, want %d", script, got, runs)
			}
		}
	}
	if got := tc.nodes[0].Server.Stats.ReturnedCalls.Load(); got != uint64(runs) {
		t.Errorf("%d of %d calls were returned", got, runs)
	}
}

func TestNoCallCommitsAfterUnknown(t *testing.T) {
	key, elsewhere := keyInShard(1, 1), keyInShard(2, 1)
	for name, locked := range map[string]string{"parked": key, "coordinated": elsewhere} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tc := newTestCluster(t, 3, false)
			c, unlock := tc.dial(0), tc.lockKey(locked)
			c.send(encodeCommand("EVAL", "redis.call('INCR', ARGV[1]) "+incrScript, "1", key, locked))
			tc.await("the call to wait", func() bool { return tc.nodes[1].Server.PeerNet.RetainedCalls() > 0 })
			tc.nodes[0].Server.PeerNet.Suspect(2, true) // This resets the connections.
			tc.nodes[0].Server.PeerNet.Suspect(2, false)
			if got := c.read(); !strings.HasPrefix(got, "-UNKNOWN") {
				t.Fatalf("got %q", got)
			}
			unlock()
			tc.await("the call to end", func() bool { return tc.nodes[1].Server.PeerNet.RetainedCalls() == 0 })
			c.expect("MGET "+key+" "+locked, "*[nil nil]")
		})
	}
}

func TestParkedCallFollowsItsShard(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	c, key := tc.dial(0), keyInShard(1, 1)
	tc.lockKey(key)
	tc.awaitParked(1, func() { c.send(encodeCommand("EVAL", incrScript, "1", key)) })
	tc.changeTopology(func(topo *topology.Topology) { topo.Assignments[1] = topology.Assignment{Primary: 3, Epoch: 2} })
	for _, node := range []int{1, 0, 2} {
		tc.applyTopology(node)
	}
	if got := c.read(); got != ":1" {
		t.Errorf("got %q", got)
	}
	tc.expectNoRemoteRounds(0)
	tc.expectNoRemoteRounds(1)
}
