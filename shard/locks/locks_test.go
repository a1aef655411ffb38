package locks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"
)

func key(name string) Key { return Key{Name: name} }

var allKeysLock = Key{All: true}

// drainRunnable calls Next until no waiter can proceed, and lists the waiters that proceeded, in order. Sagas are shown
// by number and commands by name.
func drainRunnable(t *Table) string {
	var names []string
	for {
		w, ok := t.Next()
		if !ok {
			return strings.Join(names, " ")
		}
		if w.Run != nil {
			w.Run()
			names = append(names, lastCommand)
		} else {
			names = append(names, fmt.Sprint(w.Owner))
		}
	}
}

var lastCommand string

func command(name string) func() { return func() { lastCommand = name } }

func expect(t *testing.T, label, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", label, got, want)
	}
}

// expectEmpty checks that the table is empty after all locks have been released.
func expectEmpty(t *testing.T, l *Table) {
	t.Helper()
	expect(t, "at the end", drainRunnable(l), "")
	if l.Len() != 0 || l.keys.len != 0 || l.owners.Len() != 0 {
		t.Errorf("table is not empty: %+v", l)
	}
}

func TestQueueOrder(t *testing.T) {
	var l Table
	for _, label := range []string{"a free key", "a key held by the same saga"} {
		if !l.Acquire(key("a"), 5) {
			t.Fatalf("%s was not granted immediately", label)
		}
	}
	l.QueueCommand(key("a"), command("x"))
	if l.Acquire(key("a"), 7) || l.Acquire(key("a"), 3) {
		t.Fatal("a locked key was granted")
	}
	l.QueueCommand(key("a"), command("y"))
	expect(t, "while the key is locked", drainRunnable(&l), "")
	l.Release(5)
	expect(t, "the older saga goes first", drainRunnable(&l), "3")
	l.Release(3)
	// x arrived when 5 was the youngest known saga, so it precedes 7. y arrived after 7.
	expect(t, "then in order of arrival", drainRunnable(&l), "x 7")
	l.Release(7)
	expect(t, "last waiter", drainRunnable(&l), "y")
	expectEmpty(t, &l)
}

func TestAllKeys(t *testing.T) {
	var l Table
	l.Acquire(key("a"), 1)
	l.Acquire(key("b"), 2)
	if l.Acquire(allKeysLock, 3) {
		t.Fatal("the lock on all keys was granted while some keys are locked")
	}
	if l.Acquire(key("c"), 4) {
		t.Fatal("a younger saga overtook the waiter for all keys")
	}
	if !l.Acquire(key("d"), 2) {
		t.Fatal("an older saga was blocked by a younger waiter")
	}
	l.QueueCommand(key("e"), command("e"))
	if !l.Blocks(key("e")) || !l.Blocks(allKeysLock) {
		t.Error("later commands are not blocked")
	}
	l.Release(1)
	expect(t, "one key is still locked", drainRunnable(&l), "")
	l.Release(2)
	expect(t, "all keys are free", drainRunnable(&l), "3")
	if !l.Locked(key("zz")) {
		t.Error("the lock on all keys does not cover a single key")
	}
	l.Release(3)
	expect(t, "after the lock on all keys", drainRunnable(&l), "4 e")
	l.Release(4)
	expect(t, "no waiters remain", drainRunnable(&l), "")
}

func TestCanceledWaiters(t *testing.T) {
	var l Table
	l.Acquire(key("a"), 1)
	l.Acquire(allKeysLock, 2)
	l.Acquire(key("b"), 3)
	l.Release(2)
	expect(t, "after canceling the all-keys waiter", drainRunnable(&l), "3")
	l.Acquire(key("a"), 4)
	l.Release(4)
	l.Release(1)
	l.Release(3)
	drainRunnable(&l)
	if l.Len() != 0 || l.keys.len != 0 {
		t.Errorf("table is not empty: %+v", l)
	}
}

func TestHolders(t *testing.T) {
	var l Table
	for owner := uint64(9); owner > 3; owner-- {
		l.Acquire(key(fmt.Sprint("k", owner)), owner)
	}
	expect(t, "holders of all keys", fmt.Sprint(l.Holders(nil, allKeysLock, 5)), "[4 6 7 8 9]")
	expect(t, "holders of one key", fmt.Sprint(l.Holders(nil, key("k4"), 5)), "[4]")
	expect(t, "holders of the saga's own key", fmt.Sprint(l.Holders(nil, key("k5"), 5)), "[]")
}

func TestSharedKey(t *testing.T) {
	var l Table
	if !l.AcquireShared(key("a"), 5) || !l.AcquireShared(key("a"), 6) || !l.AcquireShared(key("a"), 5) {
		t.Fatal("shared locks blocked each other")
	}
	if l.Acquire(key("a"), 7) {
		t.Fatal("a shared key was granted exclusively")
	}
	if l.AcquireShared(key("a"), 8) {
		t.Fatal("a younger saga overtook a waiter")
	}
	if !l.AcquireShared(key("a"), 4) {
		t.Fatal("an older saga was blocked by a younger waiter")
	}
	l.QueueCommand(key("a"), command("x"))
	if !l.Locked(key("a")) || !l.HasSharedKeys() {
		t.Error("a shared key is not reported as locked and shared")
	}
	expect(t, "conflicting holders", fmt.Sprint(l.Holders(nil, key("a"), 5)), "[4 6]")
	l.Release(4)
	l.Release(6)
	expect(t, "one sharer remains", drainRunnable(&l), "")
	l.Release(5)
	expect(t, "the exclusive waiter", drainRunnable(&l), "7")
	l.AcquireShared(key("a"), 9)
	l.Release(7)
	expect(t, "the sharer that preceded the command", drainRunnable(&l), "8")
	l.Release(8)
	expect(t, "the command and the later sharer", drainRunnable(&l), "x 9")
	l.Release(9)
	expectEmpty(t, &l)
}

func TestUpgrade(t *testing.T) {
	var l Table
	for _, owner := range []uint64{3, 5, 7} {
		l.AcquireShared(key("a"), owner)
	}
	l.AcquireShared(key("b"), 5)
	if !l.Upgrade(key("b"), 5) || !l.Upgrade(key("zz"), 5) {
		t.Error("Upgrade failed without other sharers")
	}
	if l.Upgrade(key("a"), 5) {
		t.Error("Upgrade succeeded despite other sharers")
	}
	l.AcquireShared(key("a"), 6)
	l.Release(3)
	expect(t, "one sharer remains", drainRunnable(&l), "")
	l.Release(7)
	expect(t, "no sharers remain", drainRunnable(&l), "5")
	if !l.Upgrade(key("a"), 5) || l.HasSharedKeys() {
		t.Error("the saga does not hold the key exclusively")
	}
	l.Release(5)
	expect(t, "the later sharer", drainRunnable(&l), "6")
	l.Release(6)
	expectEmpty(t, &l)
}

func TestForceAcquireByYoungerSaga(t *testing.T) {
	var l Table
	l.Acquire(key("a"), 1)
	l.Acquire(key("a"), 2)
	l.Release(1)
	l.ForceAcquire(key("a"), 3)
	if !l.HasOlderWaiter(key("a"), 3) {
		t.Error("HasOlderWaiter = false while an older saga waits")
	}
	expect(t, "while the younger saga holds the key", drainRunnable(&l), "")
	l.Release(3)
	expect(t, "after it releases the key", drainRunnable(&l), "2")
	if l.HasOlderWaiter(key("a"), 1) {
		t.Error("HasOlderWaiter = true without waiters")
	}
}

// Hashes gives the same results whether or not the table has been able to adopt the caller's seed.
func TestHashes(t *testing.T) {
	var l Table
	l.SetSeed(1)
	l.Acquire(key("a"), 1)
	l.Acquire(allKeysLock, 1)
	l.Acquire(key("b"), 1) // The lock on all keys already covers b.
	l.SetSeed(2)
	if !l.Locked(key("a")) || l.Seed != 1 {
		t.Fatal("the seed has changed while a key is locked")
	}
	for _, seed := range []uint64{1, 2} {
		var got []uint64
		l.Hashes(1, 0, seed, func(hash uint64) { got = append(got, hash) })
		if want := []uint64{xxh3.HashStringSeed("a", seed)}; !slices.Equal(got, want) {
			t.Errorf("with seed %d, the hashes are %x, want %x", seed, got, want)
		}
	}
	if n, allKeys := l.Count(1); n != 2 || !allKeys {
		t.Errorf("Count returned %d, %t", n, allKeys)
	}
}

// TestRandom checks the table's invariants under random operations. Conflicting locks are never held together. Every
// remaining waiter is blocked by a holder or by an earlier waiter. The table is empty once all locks are released.
func TestRandom(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		// Odd seeds force hash collisions by keeping only one bit of the hash.
		l := Table{Seed: seed, keys: index{ignoredHashBits: uint8(seed%2) * 63}}
		ran, waited := 0, 0
		randomKey := func() Key {
			if rng.IntN(8) == 0 {
				return allKeysLock
			}
			return key(string(rune('a' + rng.IntN(4))))
		}
		for range 200 {
			owner := uint64(1 + rng.IntN(12))
			switch rng.IntN(5) {
			case 0, 1:
				if k := randomKey(); !k.All && rng.IntN(2) == 0 {
					l.AcquireKey(k, owner, owner%2 != 0)
				} else if owner%2 == 0 || k.All {
					l.Acquire(k, owner)
				} else if l.AcquireShared(k, owner) && rng.IntN(4) == 0 {
					l.Upgrade(k, owner)
				}
			case 2:
				if k := randomKey(); l.Blocks(k) {
					waited++
					l.QueueCommand(k, func() { ran++ })
				}
			default:
				l.Release(owner)
			}
			drainRunnable(&l)
			checkInvariants(t, &l)
		}
		for owner := uint64(1); owner <= 12; owner++ {
			l.Release(owner)
			drainRunnable(&l)
		}
		if l.Len() != 0 || l.keys.len != 0 || l.owners.Len() != 0 || ran != waited {
			t.Fatalf("seed %d: table is not empty: %+v; %d of %d commands ran", seed, l, ran, waited)
		}
	}
}

func checkInvariants(t *testing.T, l *Table) {
	t.Helper()
	held, multiShared := 0, 0
	for e := range l.keys.all() {
		k := Key{Name: string(e.name), DB: e.db}
		if len(e.sharers) > 1 {
			multiShared++
		}
		holders := e.holders(nil, 0)
		held += len(holders)
		if w := l.allKeys.owner; w != 0 && slices.ContainsFunc(holders, func(o uint64) bool { return o != w }) {
			t.Fatalf("%v hold %q while %d holds all keys", holders, k.Name, w)
		}
		if e.owner != 0 && len(e.sharers) > 0 {
			t.Fatalf("%d holds %q exclusively while %v share it", e.owner, k.Name, e.sharers)
		}
		if len(holders) == 0 && len(e.queue) == 0 {
			t.Fatalf("the entry for %q has no holders or waiters", k.Name)
		}
		if !slices.IsSortedFunc(e.queue, func(a, b Waiter) int { return int(a.rank.age) - int(b.rank.age) }) {
			t.Fatalf("the queue of %q is out of order", k.Name)
		}
		free := l.allKeys.owner == 0 && len(e.queue) > 0 && (!e.held() || e.owner == 0 && e.queue[0].shared)
		if free && (len(l.allKeys.queue) == 0 || e.queue[0].rank.before(l.allKeys.queue[0].rank)) {
			t.Fatalf("nothing blocks the first waiter for %q", k.Name)
		}
	}
	if multiShared != l.multiShared {
		t.Fatalf("%d keys have several holders, but the count is %d", multiShared, l.multiShared)
	}
	if held != l.held {
		t.Fatalf("%d locks are held, but the count is %d", held, l.held)
	}
	if q := l.allKeys.queue; len(q) > 0 && l.canGrantAll(q[0].Owner) {
		t.Fatal("nothing blocks the first waiter for all keys")
	}
}

// BenchmarkUncontended measures a saga that locks ten free keys and releases them.
func BenchmarkUncontended(b *testing.B) {
	var l Table
	keys := make([]Key, 10)
	for i := range keys {
		keys[i] = key(fmt.Sprint("key:", i))
	}
	b.ReportAllocs()
	for i := range b.N {
		for _, k := range keys {
			l.Acquire(k, uint64(i+1))
		}
		l.Release(uint64(i + 1))
		l.Next()
	}
}

// BenchmarkHotKey measures queueing a command on a key that already has a thousand waiters.
func BenchmarkHotKey(b *testing.B) {
	var l Table
	l.Acquire(key("hot"), 1)
	for range 1000 {
		l.QueueCommand(key("hot"), command(""))
	}
	b.ReportAllocs()
	for i := range b.N {
		l.QueueCommand(key("hot"), command(""))
		l.Release(uint64(i + 1))
		l.Next()
		l.ForceAcquire(key("hot"), uint64(i+2))
	}
}

func TestRemoveCommands(t *testing.T) {
	var l Table
	l.Acquire(key("a"), 5)
	var ran []string
	recordRun := func(name string) func() { return func() { ran = append(ran, name) } }
	l.QueueCommand(key("a"), recordRun("x"))
	l.Acquire(key("a"), 7)
	l.Acquire(allKeysLock, 8)
	l.QueueCommand(key("b"), recordRun("y"))
	l.QueueCommand(allKeysLock, recordRun("z"))
	for _, run := range l.RemoveCommands() {
		run()
	}
	expect(t, "commands in order of arrival", strings.Join(ran, " "), "x y z")
	expect(t, "sagas stay queued", drainRunnable(&l), "")
	l.Release(5)
	expect(t, "the first saga proceeds", drainRunnable(&l), "7")
	l.Release(7)
	expect(t, "the second saga proceeds", drainRunnable(&l), "8")
	l.Release(8)
	expect(t, "no waiters remain", drainRunnable(&l), "")
	if l.Len() != 0 {
		t.Errorf("table is not empty: %+v", l)
	}
}

// TestNamesAreCopied verifies that the caller may reuse a key's memory as soon as a call returns.
func TestNamesAreCopied(t *testing.T) {
	var l Table
	name := []byte("a")
	l.Acquire(KeyOf(0, name), 1)
	l.Acquire(KeyOf(0, name), 2)
	name[0] = 'b'
	l.Release(1)
	if w, ok := l.Next(); !ok || w.Key.Name != "a" || !l.Locked(w.Key) || l.Locked(Key{Name: "b"}) {
		t.Errorf("Next() = %+v, %v", w, ok)
	}
	if n := testing.AllocsPerRun(10, func() { l.Acquire(KeyOf(0, name), 3); l.Release(3) }); n > 0 {
		t.Errorf("locking a key made %v allocations", n)
	}
}

func TestOlderWaiterBehindCommand(t *testing.T) {
	var table Table
	key := Key{Name: "k"}
	table.Acquire(key, 10)
	table.QueueCommand(key, func() {})
	table.Acquire(key, 20)
	if !table.HasOlderWaiter(key, 30) || table.HasOlderWaiter(key, 15) {
		t.Error("only sagas younger than 20 have an older waiter")
	}
}
