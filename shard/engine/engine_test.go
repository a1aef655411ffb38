package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/generic"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/str"
)

func newHarness(t testing.TB) *enginetest.Harness {
	return enginetest.New(t, slices.Concat(str.Commands, list.Commands, generic.Commands(&keyspace.Makers{})))
}

func key(h *enginetest.Harness, name string) *keyspace.Key {
	var k keyspace.Key
	h.Engine.KS.Key(&k, h.DB, []byte(name))
	return &k
}

func TestWatch(t *testing.T) {
	for _, c := range []struct {
		name, before, between string
		unchanged             bool
	}{
		{"only read", "SET k v", "GET k", true},
		{"set", "SET k v", "SET k v", false},
		{"another key", "SET k v", "SET l v", true},
		{"created", "", "SET k v", false},
		{"another key created", "", "SET l v", true},
		{"deleted", "SET k v", "~del k", false},
		{"missing key deleted", "", "~del k", true},
		{"expiry set", "SET k v", "PEXPIRE k 1000", false},
		{"no-op SETNX", "SET k v", "SETNX k w", true},
		{"flushed", "SET k v", "~flushdb", false},
		{"flushed while missing", "SET l v", "~flushall", true},
		{"swapped away", "SET k v", "~swapdb 0 1", false},
		{"swapped while missing", "SET l v", "~swapdb 1 0", true},
		{"swapped with itself", "SET k v", "~swapdb 0 0", true},
		{"other databases swapped", "SET k v", "~swapdb 3 4", true},
	} {
		h := newHarness(t)
		if c.before != "" {
			h.Do(c.before)
		}
		version := h.Do("~watch k")[1:]
		h.Do(c.between)
		want := ":0"
		if c.unchanged {
			want = ":1"
		}
		if got := h.Do("~unchanged k " + version); got != want {
			t.Errorf("%s: %s, want %s", c.name, got, want)
		}
		h.Do("~unwatch k " + version)
		if n := h.Engine.WatchedKeyCount(); n != 0 {
			t.Errorf("%s: %d keys are still watched", c.name, n)
		}
	}
}

func TestWatchersAreIndependent(t *testing.T) {
	h := newHarness(t)
	first := h.Do("~watch k")[1:]
	h.Do("SET k v")
	second := h.Do("~watch k")[1:]
	h.Expect("~unchanged k "+first, ":0")
	h.Expect("~unchanged k "+second, ":1")
	h.Do("~unwatch k " + first)
	h.Expect("~unchanged k "+second, ":1")
	h.Do("SET k w")
	h.Expect("~unchanged k "+second, ":0")
}

// The release of a watch goes to the current primary, and can arrive after the client's next WATCH.
func TestUnwatchFromEarlierEpochIsIgnored(t *testing.T) {
	h := newHarness(t)
	h.Engine.Open(1)
	earlier := h.Do("~watch k")[1:]
	h.Engine.Close()
	h.Engine.Open(2)
	current := h.Do("~watch k")[1:]
	h.Do("~unwatch k " + earlier)
	h.Expect("~unchanged k "+current, ":1")
}

// A WATCH issued before the shard's process died must fail, even if another client is now watching the key.
func TestWatchFromPreviousIncarnationFails(t *testing.T) {
	h := newHarness(t)
	h.Engine.Open(1)
	h.Do("~watch k")
	version := h.Do("~watch k")[1:]
	h = newHarness(t)
	h.Engine.Open(2)
	current := h.Do("~watch k")[1:]
	h.Expect("~unchanged k "+version, ":0")
	h.Expect("~unchanged k "+current, ":1")
}

func TestWatchAndExpiry(t *testing.T) {
	h := newHarness(t)
	h.Do("SET k v PX 100")
	version := h.Do("~watch k")[1:]
	h.Now += 99
	h.Expect("~unchanged k "+version, ":1")
	h.Now++
	h.Expect("~unchanged k "+version, ":0")

	h.Do("SET l v PX 100")
	h.Now += 100
	version = h.Do("~watch l")[1:] // already expired, so it counts as missing
	h.Expect("~unchanged l "+version, ":1")
	h.Do("GET l")
	h.Expect("~unchanged l "+version, ":1")
}

// newWaiter returns a Waiter that pops the head of a list and appends its reply to got.
func newWaiter(h *enginetest.Harness, got *[]string, name string) *engine.Waiter {
	claimed := false
	return &engine.Waiter{
		Claim: func() bool { was := claimed; claimed = true; return !was },
		Serve: h.Table.Lookup([]byte("LPOP")),
		Args:  func(key []byte) [][]byte { return [][]byte{[]byte("LPOP"), key} },
		Proto: 2,
		Kind:  keyspace.List,
		Done: func(reply []byte) {
			*got = append(*got, name+"="+strings.ReplaceAll(strings.TrimSpace(string(reply)), "\r\n", " "))
		},
	}
}

func TestWaitersAreServedInOrder(t *testing.T) {
	h := newHarness(t)
	var got []string
	for _, name := range []string{"first", "second", "third"} {
		h.Engine.AddWaiter(key(h, "q"), newWaiter(h, &got, name))
	}
	h.Expect("RPUSH q a b", ":2")
	if want := []string{"first=$1 a", "second=$1 b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	h.Expect("TYPE q", "+none")
	h.Do("RPUSH q c d")
	if len(got) != 3 || got[2] != "third=$1 c" {
		t.Errorf("got %q", got)
	}
	h.Expect("LLEN q", ":1")
	if n := h.Engine.BlockedKeyCount(); n != 0 {
		t.Errorf("%d keys still have waiters", n)
	}
}

func TestWaiterOnSeveralKeysIsServedOnce(t *testing.T) {
	h := newHarness(t)
	var got []string
	w := newWaiter(h, &got, "it")
	h.Engine.AddWaiter(key(h, "p"), w)
	h.Engine.AddWaiter(key(h, "q"), w)
	h.Do("RPUSH q x")
	h.Do("RPUSH p y")
	if len(got) != 1 {
		t.Errorf("served %q", got)
	}
	h.Expect("LRANGE p 0 -1", "*1 $1 y")
}

// A shard serves a waiter by itself, which is much cheaper than a saga, unless another of its keys may matter.
func TestWaiterIsHandedOffOnlyIfAnotherKeyMatters(t *testing.T) {
	for _, c := range []struct {
		before, during string
		handedOff      bool
	}{
		{"DEL p", "SET unrelated 1", false},
		{"DEL p", "SET p text", true},
		{"SET p text", "SET unrelated 1", true},
	} {
		h := newHarness(t)
		h.Do(c.before)
		var got []string
		w, handedOff := newWaiter(h, &got, "it"), false
		w.Saga, w.Handoff = 1, func(int, []byte) { handedOff = true }
		h.Engine.AddWaiter(key(h, "p"), w)
		h.Engine.AddWaiter(key(h, "q"), w)
		h.Do(c.during)
		h.Do("RPUSH q x")
		if handedOff != c.handedOff || (len(got) == 0) != c.handedOff {
			t.Errorf("%+v: handed off: %t, served: %q", c, handedOff, got)
		}
	}
}

func TestWaiterIgnoresOtherTypesAndOtherDatabases(t *testing.T) {
	h := newHarness(t)
	var got []string
	h.Engine.AddWaiter(key(h, "q"), newWaiter(h, &got, "it"))
	h.Do("SET q text")
	h.DB = 1
	h.Do("RPUSH q x")
	h.DB = 0
	if len(got) != 0 {
		t.Fatalf("served %q", got)
	}
	h.Do("~swapdb 0 1") // now database 0 has the list
	if want := []string{"it=$1 x"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRemoveWaiter(t *testing.T) {
	h := newHarness(t)
	var got []string
	w := newWaiter(h, &got, "it")
	h.Engine.AddWaiter(key(h, "q"), w)
	h.Engine.RemoveWaiter(key(h, "q"), w)
	h.Engine.RemoveWaiter(key(h, "q"), w)
	h.Do("RPUSH q x")
	if len(got) != 0 || h.Engine.BlockedKeyCount() != 0 {
		t.Errorf("served %q, and %d keys have waiters", got, h.Engine.BlockedKeyCount())
	}
}

func TestRenamedAndMovedValuesServeWaiters(t *testing.T) {
	h := newHarness(t)
	var got []string
	h.Do("RPUSH from x")
	h.Engine.AddWaiter(key(h, "to"), newWaiter(h, &got, "renamed"))
	h.Expect("~rename from to", ":1")
	h.Do("RPUSH m y")
	h.DB = 2
	h.Engine.AddWaiter(key(h, "m"), newWaiter(h, &got, "moved"))
	h.DB = 0
	h.Expect("~move m 2", ":1")
	if want := []string{"renamed=$1 x", "moved=$1 y"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTickExpires(t *testing.T) {
	h := newHarness(t)
	for i := range 5000 {
		h.Do(fmt.Sprintf("SET k%d v PX 10", i))
	}
	h.Do("SET kept v")
	h.Events = h.Events[:0]
	h.Now += 10
	ticks := 1
	for h.Engine.Tick(h.Now) {
		if ticks++; ticks > 100 {
			t.Fatal("Tick never runs out of work")
		}
	}
	if ticks < 5 {
		t.Errorf("expiry took only %d ticks, so a tick is not bounded", ticks)
	}
	if n := h.Engine.KS.Len(0); n > 1+5000/4 {
		t.Errorf("%d keys remain", n)
	}
	h.Engine.FlushEffects()
	if len(h.Events) != 5001-h.Engine.KS.Len(0) || !strings.HasPrefix(h.Events[0], "expired k") {
		t.Errorf("got %d events, starting with %s", len(h.Events), h.Events[0])
	}
}

func TestChangesAreCounted(t *testing.T) {
	h := newHarness(t)
	for _, line := range []string{
		"SET a 1", "INCR a", "GET a", "SETNX a 2", "~del a", "~del a", "SET b 1", "SET c 1", "~flushdb",
	} {
		h.Do(line)
	}
	if got := h.Engine.Changes; got != 7 { // a flush counts each of its keys
		t.Errorf("%d changes, want 7", got)
	}
	if got := h.Engine.Commands; got != 9 {
		t.Errorf("%d commands, want 9", got)
	}
}

func TestHandleAllocatesNothing(t *testing.T) {
	h := newHarness(t)
	h.Config.Notify = 0
	for _, line := range []string{"SET k " + strings.Repeat("v", 64), "GET k", "INCR n", "EXPIRE k 1000", "TTL k",
		"~exists k", "~touch k", "TYPE k"} {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		h.Raw(args)
		if n := testing.AllocsPerRun(100, func() { h.Raw(args) }); n != 0 {
			t.Errorf("%s: %v allocations", line, n)
		}
	}
}
