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

func TestScriptDoesNotWaitForKeyOfItsRehearsal(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	c, local, first, fallback := tc.dial(0), keyInShard(0, 1), keyInShard(1, 1), keyInShard(1, 2)
	c.expect("SET "+first+" 7", "+OK")
	defer tc.lockKey(fallback)()
	const either = "return tonumber(redis.call('GET', ARGV[1]) or redis.call('GET', ARGV[2]))"
	if got := c.do("EVAL", either, "1", local, first, fallback); got != ":7" {
		t.Errorf("got %q", got)
	}
}

func TestOwnerReturnsCallThatNeedsUnreachableNode(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	tc.setState(2, topology.Down, 1)
	tc.dial(0).expect("EVAL return(redis.call('INCR',ARGV[1])) 1 "+keyInShard(1, 1)+" "+keyInShard(2, 1), ":1")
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
	for node := range 2 {
		tc.dial(node).expect("ACL SETUSER u on nopass ~* +@all -lpush", "+OK")
	}
	c.expect("AUTH u x", "+OK")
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
			if tc.nodes[1].Server.PeerNet.RetainedCalls() > 0 {
				t.Error("the fence has not waited for the call")
			}
			unlock()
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

func TestOwnerChecksWatches(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c, other, watched, key := tc.dial(0), tc.dial(1), keyInShard(1, 1), keyInShard(3, 1)
		exec := func(command, want string) {
			t.Helper()
			c.expect("WATCH "+watched, "+OK")
			other.expect("SET "+watched+" x", "+OK")
			c.expect("MULTI", "+OK", command, "+QUEUED", "EXEC", "*[]")
			c.expect("WATCH "+watched, "+OK", "MULTI", "+OK", command, "+QUEUED", "EXEC", want)
		}
		exec("INCR "+key, "*[:1]")

		c.expect("WATCH "+watched, "+OK", "MULTI", "+OK", "INCR "+key, "+QUEUED")
		unlock := tc.lockKey(key)
		tc.awaitParked(1, func() { c.send(encodeCommand("EXEC")) })
		other.expect("SET "+watched+" x", "+OK")
		unlock()
		if got := c.read(); got != "*[]" {
			t.Errorf("a parked EXEC replied %q after its watched key had changed", got)
		}
		tc.expectNoRemoteRounds(0)

		// The owner returns this transaction because of SELECT.
		exec("EVAL redis.call('SELECT',0);"+incrScript+" 1 "+key, "*[:2]")
		tc.await("the watches to end", func() bool { return other.info("troupe_watched_keys") == "0" })
	})
}

func TestScriptWithoutKeysRunsOnOwner(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	incr := func(node int) string { return "EVAL return(redis.call('INCR',ARGV[1])) 0 " + keyInShard(node, 1) }
	tc.dial(0).expect(incr(1), ":1", incr(1), ":2", incr(0), ":1", incr(2), ":1", "GET "+keyInShard(2, 1), "$1")
	tc.expectNoRemoteRounds(0)
}

// The messages of one client stay in order although different nodes send them.
func TestOwnersPublishInOrder(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		subscribers := []*rawClient{tc.dial(0), tc.dial(1), tc.dial(2)}
		for _, s := range subscribers {
			s.do("SUBSCRIBE", "news")
		}
		const messages = 120
		var pipeline []string
		for i := range messages {
			command := "EVAL return(redis.call('PUBLISH','news',ARGV[1])) 1 " + keyInShard(i%3, 1)
			if i%4 == 0 {
				command = "PUBLISH news"
			}
			pipeline = append(pipeline, fmt.Sprint(command, " ", i), ":3")
		}
		tc.dial(0).expect(pipeline...)
		for _, s := range subscribers {
			for i := range messages {
				if got, want := s.read(), fmt.Sprintf("*[$message $news $%d]", i); got != want {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
		}
		tc.expectNoRemoteRounds(0)
	})
}

func TestSagasPublishInCommitOrder(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	subscriber := tc.dial(0)
	subscriber.do("SUBSCRIBE", "news")
	// Every tenth call takes too long for an event loop, so the others queue behind its locks.
	const script = `local n = redis.call('INCR', KEYS[1])
		if n % 10 == 0 then for i = 1, 1100000 do end end
		redis.call('PUBLISH', 'news', n)`
	const clients, calls = 8, 25
	for i := range clients {
		tc.dial(i % 2).send(bytes.Repeat(encodeCommand("EVAL", script, "1", keyInShard(1, 1)), calls))
	}
	for i := range clients * calls {
		if got, want := subscriber.read(), fmt.Sprintf("*[$message $news $%d]", i+1); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestScriptOnOwnerIsKilledThroughThirdNode(t *testing.T) {
	tc := newTestCluster(t, 3, false)
	c, admin := tc.dial(0), tc.dial(2)
	c.send(encodeCommand("EVAL", "redis.call('GET', KEYS[1]) while true do end", "1", keyInShard(1, 1)))
	tc.await("SCRIPT KILL to find the script", func() bool { return admin.do("SCRIPT", "KILL") == "+OK" })
	if got := c.read(); !strings.Contains(got, "Script killed by user") {
		t.Errorf("got %q", got)
	}
	tc.expectNoRemoteRounds(0)
}

// SCRIPT KILL refuses a script that has written, and advises a shutdown. That must work on the client's node.
func TestScriptOnOwnerEndsWithItsClientsNode(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	key := keyInShard(1, 1)
	tc.dial(0).send(encodeCommand("EVAL", "redis.call('INCR', KEYS[1]) while true do end", "1", key))
	tc.await("the script to lock its key", func() bool { return tc.anyLocked(1, 1) })
	tc.stop(0)
	if got := tc.awaitValue(tc.dial(1), key); got != "nil" {
		t.Errorf("got %q", got)
	}
}

const (
	diskFull         = "MISCONF Errors writing to the AOF file: No space left on device"
	discardedForDisk = "-EXECABORT Transaction discarded because of: " + diskFull
)

func TestTransactionIsAtomicWhenOwnersDiskIsFull(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	c, key := tc.dial(0), keyInShard(1, 1)
	script := "EVAL return(redis.call('INCR',KEYS[1])) 1 " + key
	c.expect(script, ":1")
	tc.nodes[1].Server.Admission.SetDiskFull(true)
	c.expect("MULTI", "+OK", "INCR "+key, "+QUEUED", script, "+QUEUED")
	c.expect("EXEC", discardedForDisk)
	if got := c.do(strings.Fields(script)...); !strings.HasPrefix(got, "-"+diskFull) {
		t.Errorf("the script replied %q", got)
	}
	c.expect("MULTI", "+OK", script, "+QUEUED")
	if got := c.do("EXEC"); !strings.HasPrefix(got, "*[-"+diskFull) {
		t.Errorf("the queued script replied %q", got)
	}
	c.expect("MULTI", "+OK", "GET "+key, "+QUEUED", "EXEC", "*[$1]")
}

// TestCallAcrossNodesHeedsFullDisk covers the calls that the client's node coordinates.
func TestCallAcrossNodesHeedsFullDisk(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	c, local, remote := tc.dial(0), keyInShard(0, 1), keyInShard(1, 1)
	setFull := func(full bool) {
		tc.nodes[1].Server.Admission.SetDiskFull(full)
		tc.await("the report", func() bool { return (tc.nodes[0].Server.Admission.Limits().FullDisks != nil) == full })
	}
	keys, mset := local+" "+remote, "MSET "+local+" 1 "+remote+" 1"
	script := "EVAL return(redis.call('INCR',KEYS[1])+redis.call('INCR',KEYS[2])) 2 " + keys
	setFull(true)
	c.expect(mset, "-"+diskFull)
	if got := c.do(strings.Fields(script)...); !strings.HasPrefix(got, "-"+diskFull) {
		t.Errorf("the script replied %q", got)
	}
	for _, write := range []string{"INCR " + remote, script} {
		c.expect("MULTI", "+OK", "INCR "+local, "+QUEUED", write, "+QUEUED",
			"EXEC", discardedForDisk)
	}
	c.expect("EVAL return(redis.call('EXISTS',unpack(KEYS))) 2 "+keys, ":0", "MSET "+local+" 1", "+OK")
	setFull(false)
	c.expect(mset, "+OK")
}

func TestReadOnlyTransactionSurvivesBrokenConnection(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	c, key := tc.dial(0), keyInShard(1, 1)
	c.expect("WATCH "+key, "+OK", "MULTI", "+OK", "GET "+key, "+QUEUED", "PING", "+QUEUED")
	unlock := tc.lockKey(key)
	tc.awaitParked(1, func() { c.expect("EXEC", "") })
	tc.nodes[0].Server.PeerNet.Suspect(2, true)
	tc.nodes[0].Server.PeerNet.Suspect(2, false)
	tc.await("the owner to drop the call", func() bool { return tc.nodes[1].Server.PeerNet.RetainedCalls() == 0 })
	unlock()
	if got := c.read(); strings.HasPrefix(got, "-UNKNOWN") {
		t.Errorf("got %q", got)
	}
}
