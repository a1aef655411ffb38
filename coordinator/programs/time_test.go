package programs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/slot"
)

// timedNode is a localNode with a clock that the test advances during a call.
type timedNode struct{ *localNode }

func newTimedNode(t *testing.T) timedNode {
	n := timedNode{newLocalNode(t, 8)}
	n.env.Liveness.Wall = func() time.Time { return time.UnixMilli(n.now) }
	return n
}

// pass advances the clock, and lets the shards remove the keys that have expired.
func (n timedNode) pass(millis int64) {
	n.now += millis
	for _, e := range n.engines {
		e.Tick(n.now)
	}
}

// before calls f just before the coordinator's request with the given number, counted from 1, is delivered.
func (n timedNode) before(request int, f func()) {
	n.onRequest = func() {
		if request--; request == 0 {
			f()
		}
	}
}

// expectCall runs a call on a remote coordinator, and checks its reply and how often it has restarted.
func (n timedNode) expectCall(args [][]byte, want string, restarts uint64) {
	n.t.Helper()
	if got := n.runRemote(1, args).reply; got != want {
		n.t.Errorf("got %s, want %s", got, want)
	}
	if got := n.env.TimeRestarts.Swap(0); got != restarts {
		n.t.Errorf("the call restarted %d times, want %d", got, restarts)
	}
}

func words(line string) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	return args
}

func TestEqualExpiriesVanishTogether(t *testing.T) {
	// After a write on a shard, the script cannot rehearse, and fetches its keys as it reads them.
	const getThenMGet = writeOnShard + "return {redis.call('GET', 'a'), redis.call('MGET', 'b', 'c')}"
	for _, test := range []struct {
		name     string
		delay    int64
		want     string
		restarts uint64
	}{
		{"just before the expiry", 1999, "*2 $1 1 *2 $1 1 $1 1", 0},
		{"at the expiry", 2000, "*2 $-1 *2 $-1 $-1", 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newTimedNode(t)
			n.do("MSETEX 3 a 1 b 1 c 1 PX 2000")
			n.before(3, func() { n.pass(test.delay) })
			n.expectCall(evalArgs(getThenMGet, "0"), test.want, test.restarts)
		})
	}
}

// TestShardsWithDifferentTimes runs calls that have a single round, after one shard has removed its key of a pair.
func TestShardsWithDifferentTimes(t *testing.T) {
	for line, want := range map[string]string{"MGET a b": "*2 $-1 $-1", "EXISTS a b": ":0", "KEYS *": "*0"} {
		for _, inline := range []bool{false, true} {
			t.Run(fmt.Sprint(line, " inline=", inline), func(t *testing.T) {
				n := newTimedNode(t)
				n.do("MSETEX 2 a 1 b 1 PX 10")
				n.now += 10
				n.expect("GET b", "$-1")
				if n.now -= 5; inline {
					n.expect(line, want)
				} else {
					n.expectCall(words(line), want, 1)
				}
			})
		}
	}
}

func TestInlineScriptReachesLaterShard(t *testing.T) {
	n := newTimedNode(t)
	n.do("MSETEX 2 a 1 b 1 PX 10")
	n.now += 10
	n.expect("GET b", "$-1")
	n.now -= 5
	got := n.run(evalArgs("return {redis.call('GET', KEYS[1]), redis.call('GET', 'b')}", "1", "a"))
	if got != "*2 $-1 $-1" {
		t.Errorf("got %s, want neither key", got)
	}
}

// TestRelativeExpiryFollowsWrites verifies that a call restarts for a later write only if it has read the clock and the
// write concerns one of its keys.
func TestRelativeExpiryFollowsWrites(t *testing.T) {
	const start = enginetest.StartTime
	for _, test := range []struct {
		name, call, meanwhile string
		expiry                int64
		restarts              uint64
	}{
		{"same key", "MSETEX 2 a 1 b 1 PX 1000", "SET b 0", start + 1005, 1},
		{"other key of the same shard", "MSETEX 2 a 1 b 1 PX 1000", "SET {b}other 0", start + 1000, 0},
		{"read", "MSETEX 2 a 1 b 1 PX 1000", "GET b", start + 1000, 0},
		{"flush", "MSETEX 2 a 1 b 1 PX 1000", "FLUSHALL", start + 1005, 1},
		{"absolute expiry", fmt.Sprint("MSETEX 2 a 1 b 1 PXAT ", start+50), "SET b 0", start + 50, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newTimedNode(t)
			n.before(1, func() {
				n.pass(5)
				n.do(test.meanwhile)
			})
			n.expectCall(words(test.call), ":1", test.restarts)
			n.expect("PEXPIRETIME a", fmt.Sprint(":", test.expiry))
			n.expect("PEXPIRETIME b", fmt.Sprint(":", test.expiry))
		})
	}
}

func TestCallsAfterRestartLockFirst(t *testing.T) {
	n := newTimedNode(t)
	for _, restarts := range []uint64{1, 0} {
		n.before(1, func() {
			n.pass(5)
			n.do("SET b 0")
		})
		n.expectCall(words("MSETEX 2 a 1 b 1 PX 1000"), ":1", restarts)
		n.expect("PTTL b", ":1000")
	}
}

func TestStreamsUseTheStampInsteadOfRestarting(t *testing.T) {
	n := newTimedNode(t)
	n.before(2, func() {
		n.pass(5)
		n.do("DEL s")
	})
	n.expectCall(evalArgs("local a = redis.call('GET', 'a') return redis.call('XADD', 's', '*', 'f', 'v')", "0"),
		fmt.Sprint("$15 ", enginetest.StartTime+5, "-0"), 0)
}

// TestThirdRestartLocksAllShards runs a script whose every attempt uses a new key, which is always written too late.
func TestThirdRestartLocksAllShards(t *testing.T) {
	n := newTimedNode(t)
	n.do("SET clock 1 PX 100000")
	n.onRequest = func() {
		n.pass(1)
		for _, e := range n.engines {
			e.Open(e.Epoch()) // This stamps all keys.
		}
	}
	n.expectCall(evalArgs("return redis.call('GET', 'k' .. redis.call('PTTL', 'clock'))", "0"), "$-1", 3)
}

// TestCoordinatorWithWrongClock verifies that a clock that is far off neither expires the keys of other nodes nor
// changes the times to live that it sets on them.
func TestCoordinatorWithWrongClock(t *testing.T) {
	const hour = 3_600_000
	for _, offset := range []int64{-hour, hour} {
		t.Run(fmt.Sprint(offset), func(t *testing.T) {
			n := newTimedNode(t)
			n.do("SET lock a PX 5000")
			n.pass(0)
			n.env.Liveness.Wall = func() time.Time { return time.UnixMilli(n.now + offset) }
			n.runRemote(1, evalArgs("redis.call('SET', 'other', 1, 'PX', 7200000)", "0"))
			n.env.TimeRestarts.Store(0)
			n.expectCall(evalArgs("return redis.call('SET', KEYS[1], 'b', 'NX')", "1", "lock"), "$-1", 0)
			n.expect("PTTL lock", ":5000")
			n.expect("PTTL other", ":7200000")
		})
	}
}

// TestIgnoredTimeDisablesWorkspace verifies that a script commits what it has seen, although an expiry has passed by
// its coordinator's clock and not by its shard's.
func TestIgnoredTimeDisablesWorkspace(t *testing.T) {
	n := newTimedNode(t)
	n.do("SET k 5")
	n.env.Liveness.Wall = func() time.Time { return time.UnixMilli(n.now + 5000) }
	n.expectCall(evalArgs("redis.call('PEXPIREAT', KEYS[1], ARGV[1]) return redis.call('INCR', KEYS[1])",
		"1", "k", fmt.Sprint(n.now+3000)), ":6", 0)
	n.expect("GET k", "$1 6")
}

// TestExpiryAfterLockingFirst lets one key of a pair expire, on a shard whose clock is ahead, between the round in
// which a restarted script locks the pair and the round in which it copies them.
func TestExpiryAfterLockingFirst(t *testing.T) {
	n := newTimedNode(t)
	n.do("MSETEX 2 a 1 b 1 PX 100")
	n.do("SET c 1 PX 5")
	requests := 0
	n.onRequest = func() {
		switch requests++; requests {
		case 2: // This makes the script restart. The requests 3 and 4 abort it and lock its keys.
			n.pass(5)
		case 5:
			n.engines[slot.ShardIn(n.env.Topology.Load().Slots, []byte("a"))].Advance(n.now + 100)
		}
	}
	n.expectCall(evalArgs("local d = redis.call('SRANDMEMBER', 'd') return redis.call('MGET', KEYS[1], KEYS[2])",
		"3", "a", "b", "c"), "*2 $-1 $-1", 1)
}
