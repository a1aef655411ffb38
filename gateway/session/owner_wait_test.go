package session_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// In these tests, node 1 owns the keys. On a slow machine, a wait may reach its second phase before a test acts, so the
// tests accept that too. The simulation controls the timing.

// awaitWaiters waits until n clients of node 0 are blocked, whether node 0 or the owner holds their calls.
func (tc *testCluster) awaitWaiters(n int64) {
	tc.t.Helper()
	tc.await("the number of waiting clients", func() bool {
		return tc.nodes[0].Server.Stats.Blocked.Load()+tc.nodes[1].Server.PeerNet.RetainedCalls() == n
	})
}

// awaitSecondPhase waits until n clients of node 0 have taken over their waits.
func (tc *testCluster) awaitSecondPhase(n int64) {
	tc.t.Helper()
	tc.await("the second phase", func() bool { return tc.nodes[0].Server.Stats.Blocked.Load() == n })
}

// awaitQueuedSaga waits until a saga is in the queue for the lock on a key of shard 1.
func (tc *testCluster) awaitQueuedSaga(key string) {
	tc.t.Helper()
	tc.await("a saga to queue for the lock", func() (queued bool) {
		tc.nodes[1].Coordinator.Shards.Get(1).TestingCall(func(e *engine.Engine) {
			queued = e.AwaitedBy(0, []byte(key), func(engine.SagaID) bool { return true })
		})
		return queued
	})
}

func TestWaitsOnOwner(t *testing.T) {
	keys := strings.NewReplacer("KEY", keyInShard(1, 1), "OTHER", keyInShard(3, 1))
	do := func(c *rawClient, command string) { c.do(strings.Fields(keys.Replace(command))...) }
	const add, entries = "XADD KEY 2 f v", "*[*[$KEY *[*[$2-0 *[$f $v]]]]]"
	eachDriver(t, func(t *testing.T, portable bool) {
		t.Parallel()
		tc := newTestCluster(t, 2, portable)
		worker, producer := tc.dial(0), tc.dial(1)
		for _, await := range []func(int64){tc.awaitWaiters, tc.awaitSecondPhase} {
			for _, c := range []struct{ setUp, wait, wake, want string }{
				{"PING", "BLPOP OTHER KEY 0", "RPUSH KEY x", "*[$KEY $x]"},
				{"PING", "BLMOVE KEY OTHER LEFT LEFT 0", "RPUSH KEY x", "$x"},
				{"PING", "BZPOPMIN KEY 0", "ZADD KEY 1 x", "*[$KEY $x $1]"},
				{"XADD KEY 1 f v", "XREAD BLOCK 0 STREAMS KEY 1", add, entries},
				{"XGROUP CREATE KEY g 0 MKSTREAM", "XREADGROUP GROUP g c BLOCK 0 STREAMS KEY >", add, entries},
			} {
				do(producer, "DEL KEY OTHER")
				do(producer, c.setUp)
				worker.send([]byte(keys.Replace(c.wait + "\r\nSET KEY later\r\n")))
				await(1)
				do(producer, c.wake)
				if got, want := worker.read()+worker.read(), keys.Replace(c.want)+"+OK"; got != want {
					t.Errorf("%s: got %q, want %q", c.wait, got, want)
				}
			}
		}
		worker.expect(keys.Replace("BLPOP OTHER 0.01"), "*[]", keys.Replace("BLPOP OTHER 0.15"), "*[]")
		tc.await("all waiters to be removed", func() bool { return producer.info("troupe_blocking_keys") == "0" })
	})
}

func TestWaitKeepsItsPlaceInSecondPhase(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	key, clients := keyInShard(1, 1), []*rawClient{tc.dial(0), tc.dial(1), tc.dial(0)}
	clients[0].expect("BLPOP "+key+" 0", "")
	tc.await("the first waiter", func() (queued bool) {
		tc.nodes[1].Coordinator.Shards.Get(1).TestingCall(func(e *engine.Engine) { queued = e.BlockedKeyCount() > 0 })
		return queued
	})
	clients[1].expect("BLPOP "+key+" 0", "")
	tc.await("the second waiter", func() bool { return tc.nodes[1].Server.Stats.Blocked.Load() == 1 })
	tc.awaitSecondPhase(1)
	clients[2].expect("BLPOP "+key+" 0", "")
	tc.awaitWaiters(2)
	tc.dial(1).expect("RPUSH "+key+" 0 1 2", ":3")
	for i, c := range clients {
		if got, want := c.read(), fmt.Sprintf("*[$%s $%d]", key, i); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A blocked client takes no element after it has disconnected, or has been killed or unblocked.
func TestInterruptedWaits(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		admin, key := tc.dial(1), keyInShard(1, 1)
		for _, c := range []struct{ command, want string }{
			{"", "EOF"},
			{"CLIENT KILL ID <id>", "EOF"},
			{"CLIENT UNBLOCK <id>", "*[]"},
			{"CLIENT UNBLOCK <id> ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK"},
		} {
			worker := tc.dial(0)
			id := worker.do("CLIENT", "ID")[1:]
			worker.expect("BLPOP "+key+" 0", "")
			tc.awaitWaiters(1)
			if c.command != "" {
				admin.expect(strings.ReplaceAll(c.command, "<id>", id), ":1")
			} else if err := worker.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if got, err := worker.tryRead(); got != c.want && fmt.Sprint(err) != c.want {
				t.Errorf("%q: got %q, %v", c.command, got, err)
			}
			tc.awaitWaiters(0)
			admin.expect("RPUSH "+key+" x", ":1", "LPOP "+key, "$x")
		}
	})
}

func TestWaitOnOwnerChecksPermissions(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	admin, worker, key := tc.dial(1), tc.dial(0), keyInShard(1, 1)
	setUser := func(rules string) { admin.expect("ACL SETUSER u "+rules, "+OK") }
	setUser("on nopass ~* &* +@all")
	worker.expect("AUTH u x", "+OK", "BLPOP "+key+" 0", "")
	tc.awaitWaiters(1)
	setUser("-blpop")
	admin.expect("RPUSH "+key+" x", ":1")
	if got := worker.read(); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("got %q", got)
	}
	admin.expect("LPOP "+key, "$x")
}

// A parked call has no place among the commands on its key, so it must not outlive its client.
func TestParkedPopEndsWithItsClient(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		admin, key := tc.dial(1), keyInShard(1, 1)
		for node := range 2 {
			worker, unlock := tc.dial(node), tc.lockKey(key)
			id := worker.do("CLIENT", "ID")[1:]
			tc.awaitParked(1, func() { worker.expect("BLPOP "+key+" 0", "") })
			admin.expect("CLIENT KILL ID "+id, ":1")
			if _, err := worker.tryRead(); err == nil {
				t.Fatal("the killed client got a reply")
			}
			if node == 0 { // The owner cannot know that the client will not read a reply.
				tc.awaitQueuedSaga(key)
			}
			posted := &tc.nodes[1].Server.Stats.PostedCommands
			before := posted.Load()
			admin.expect("RPUSH "+key+" x", "")
			tc.await("the push to wait", func() bool { return posted.Load() > before })
			unlock()
			admin.read()
			admin.expect("LPOP "+key, "$x")
		}
	})
}

// The ID $ refers to the moment at which the read arrived, even if it has to wait for a lock.
func TestReadOfNewEntriesKeepsItsTurn(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	for node := range 2 {
		key := keyInShard(1, node)
		reader, writer, unlock := tc.dial(node), tc.dial(1), tc.lockKey(key)
		reader.expect("XREAD BLOCK 0 STREAMS "+key+" $", "")
		tc.awaitQueuedSaga(key)
		writer.expect("XADD "+key+" 1 f v", "")
		unlock()
		if got := reader.read(); !strings.Contains(got, "1-0") {
			t.Errorf("got %q", got)
		}
	}
}

func TestUnblockIgnoresFinishedCall(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	c, list, locked := tc.dial(0), keyInShard(1, 1), keyInShard(1, 2)
	id := c.do("CLIENT", "ID")[1:]
	defer tc.lockKey(locked)()
	c.expect("RPUSH "+list+" x", ":1", "BLPOP "+list+" 0", "*[$"+list+" $x]", "SET "+locked+" 1", "")
	tc.dial(0).expect("CLIENT UNBLOCK "+id, ":0")
}
