package locks

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/troupedb/troupe/actors/invariants"
)

// Key identifies what a lock covers: one key of a database or, if All is set, every key of every database.
type Key struct {
	Name string
	DB   uint8
	All  bool
}

// Intent is an intention lock. It covers no key, and is always shared, so it conflicts only with the lock on all keys.
// Table.Keys and Table.Held omit it.
var Intent = Key{DB: math.MaxUint8}

// KeyOf returns a Key that aliases name, so it is valid only as long as name does not change. A Table copies the names
// that it retains.
func KeyOf(db int, name []byte) Key {
	return Key{DB: uint8(db), Name: unsafe.String(unsafe.SliceData(name), len(name))}
}

// Table holds the locks of a shard. The zero value is an empty table. It is not safe for concurrent use.
type Table struct {
	// Seed is the seed for hashing keys.
	Seed uint64

	// The locks, by key and by saga.
	keys    index // individual keys that are locked or waited for
	allKeys entry // the lock on all keys
	owners  SagaMap[uint64, claims]

	// Totals over the locks, which checkInvariants verifies.
	held        int // locks held on individual keys; a shared lock counts once per holder
	multiShared int // keys with more than one sharer
	waiting     int // waiters in all queues

	// A waiting command ranks behind every saga seen so far, and behind earlier commands.
	youngest uint64 // the youngest saga seen
	arrivals uint64 // the number of commands that have had to wait

	// The queues that Next has yet to check.
	dirty    []*entry // dirty[dirtyAt:] are the entries whose waiters may be able to proceed
	dirtyAt  int
	allDirty bool // all entries count as dirty

	// Spare claims, so that an uncontended saga does not allocate.
	spare      *claims // free list
	spareCount int
}

// maxSpare limits the number of spare entries and of spare claims.
const maxSpare = 1024

type entry struct {
	hash    uint64
	next    *entry // next in the bucket or in the free list
	owner   uint64 // the exclusive holder, or 0
	name    []byte
	sharers []uint64 // the holders of a shared lock
	queue   []Waiter
	db      uint8
	dirty   bool // the entry is in Table.dirty
}

func (e *entry) held() bool { return e.owner != 0 || len(e.sharers) > 0 }

func (e *entry) heldBy(owner uint64) bool {
	return e.owner == owner || slices.Contains(e.sharers, owner)
}

// claims lists a saga's locks: those it holds and those it is waiting for.
type claims struct {
	keys  []*entry
	waits []Key
	next  *claims // link in the free list
}

// Waiter is a saga or a command in a lock's queue.
type Waiter struct {
	Key   Key
	Owner uint64 // the saga, or 0 for a command
	// Run runs the command. It is nil for a saga.
	Run    func()
	rank   rank
	shared bool
}

// rank orders waiters. Lower ranks go first.
type rank struct{ age, arrival uint64 }

func (r rank) before(o rank) bool {
	return r.age < o.age || r.age == o.age && r.arrival < o.arrival
}

// Len returns the number of locks that are held or waited for.
func (t *Table) Len() int {
	n := t.held + t.waiting
	if t.allKeys.owner != 0 {
		n++
	}
	return n
}

// Blocks reports whether a command on key must wait, because a conflicting lock is held or waited for.
func (t *Table) Blocks(key Key) bool {
	if key.All {
		return t.Len() > 0
	}
	if t.allKeys.owner != 0 || len(t.allKeys.queue) > 0 {
		return true
	}
	return t.find(key) != nil
}

// OnlyShared reports whether the key is held only by shared locks and has no waiters.
func (t *Table) OnlyShared(key Key) bool {
	if key.All || t.allKeys.owner != 0 || len(t.allKeys.queue) > 0 {
		return false
	}
	e := t.find(key)
	return e != nil && len(e.sharers) > 0 && len(e.queue) == 0
}

// Locked reports whether a saga holds a lock on the key.
func (t *Table) Locked(key Key) bool {
	if t.allKeys.owner != 0 {
		return true
	}
	e := t.find(key)
	return e != nil && e.held()
}

// HasSharedKeys reports whether any key is shared by more than one saga.
func (t *Table) HasSharedKeys() bool { return t.multiShared > 0 }

// Upgrade reports whether owner, which has a shared lock on key, is the key's only holder. If so, the lock is left as
// it is. Otherwise owner gives up its shared lock and is queued for an exclusive lock.
func (t *Table) Upgrade(key Key, owner uint64) bool {
	e := t.find(key)
	if e == nil || len(e.sharers) < 2 || !e.heldBy(owner) {
		return true
	}
	t.removeHolder(e, owner)
	c := t.owners.Get(owner)
	c.keys = slices.DeleteFunc(c.keys, func(o *entry) bool { return o == e })
	t.markDirty(e)
	return t.Acquire(key, owner)
}

// QueueCommand adds a command to the queue of key.
func (t *Table) QueueCommand(key Key, run func()) {
	t.arrivals++
	key.Name = strings.Clone(key.Name)
	t.enqueue(Waiter{Key: key, Run: run, rank: rank{t.youngest, t.arrivals}})
}

// Acquire locks key exclusively for the saga owner and reports whether the lock was granted. If it was not, the saga is
// queued, and Next later returns it with the lock granted. A lock that the saga already holds is left unchanged.
func (t *Table) Acquire(key Key, owner uint64) bool {
	return t.acquire(Waiter{Key: key, Owner: owner, rank: rank{age: owner}})
}

// AcquireShared takes a shared lock on a single key, and queues the saga if necessary, as Acquire does. A saga's locks
// must be either all shared or all exclusive.
func (t *Table) AcquireShared(key Key, owner uint64) bool {
	return t.acquire(Waiter{Key: key, Owner: owner, rank: rank{age: owner}, shared: true})
}

// AcquireKey is AcquireShared or Acquire for a single key. It has a short path for a key that nobody else uses.
func (t *Table) AcquireKey(key Key, owner uint64, shared bool) bool {
	hash := t.keys.hash(key, t.Seed)
	if t.allKeys.owner != 0 || len(t.allKeys.queue) > 0 || t.keys.find(key, hash) != nil {
		return t.acquire(Waiter{Key: key, Owner: owner, rank: rank{age: owner}, shared: shared})
	}
	t.youngest = max(t.youngest, owner)
	t.addHolder(t.keys.insert(key, hash), &Waiter{Owner: owner, shared: shared})
	return true
}

func (t *Table) acquire(w Waiter) bool {
	t.youngest = max(t.youngest, w.Owner)
	e, hash := &t.allKeys, uint64(0)
	if !w.Key.All {
		hash = t.keys.hash(w.Key, t.Seed)
		e = t.keys.find(w.Key, hash)
	}
	if t.allKeys.owner == w.Owner || e != nil && e.heldBy(w.Owner) {
		return true
	}
	grantable := false
	if w.Key.All {
		grantable = t.waiting == 0 && t.canGrantAll(w.Owner)
	} else {
		grantable = t.canGrant(e, &w) && (e == nil || len(e.queue) == 0 || w.rank.before(e.queue[0].rank))
	}
	if grantable {
		if e == nil {
			e = t.keys.insert(w.Key, hash)
		}
		t.addHolder(e, &w)
		return true
	}
	if c := t.claims(w.Owner); !slices.Contains(c.waits, w.Key) {
		w.Key.Name = strings.Clone(w.Key.Name)
		c.waits = append(c.waits, w.Key)
		t.enqueue(w)
	}
	return false
}

// ForceAcquire locks key for owner ahead of all waiters. It panics if the key is already locked.
func (t *Table) ForceAcquire(key Key, owner uint64) {
	if t.Locked(key) {
		panic("locks: ForceAcquire of a locked key: " + key.Name)
	}
	t.youngest = max(t.youngest, owner)
	t.addHolder(t.entry(key), &Waiter{Owner: owner})
}

// Keys calls f for each individual key that owner has locked.
func (t *Table) Keys(owner uint64, f func(Key)) {
	if c := t.owners.Get(owner); c != nil {
		for _, e := range c.keys {
			if e != &t.allKeys && e.db != Intent.DB {
				f(Key{Name: string(e.name), DB: e.db})
			}
		}
	}
}

// Held calls f for each individual key that owner has locked, and reports whether owner holds the lock on all keys. The
// names belong to the table, and are valid until the locks are released.
func (t *Table) Held(owner uint64, f func(db uint8, name []byte)) (allKeys bool) {
	if c := t.owners.Get(owner); c != nil {
		for _, e := range c.keys {
			if e != &t.allKeys && e.db != Intent.DB {
				f(e.db, e.name)
			}
		}
	}
	return t.allKeys.owner == owner
}

// Count returns the number of locks that owner holds, and whether the lock on all keys is one of them.
func (t *Table) Count(owner uint64) (n int, allKeys bool) {
	if c := t.owners.Get(owner); c != nil {
		n = len(c.keys)
	}
	return n, t.allKeys.owner == owner
}

// Hashes calls f with the XXH3 hash, under the given seed, of the name of each individual key that owner has locked
// after its first skip locks. Upgrade changes the order of the locks if it returns false. If seed is the table's own,
// the hashes are already known.
func (t *Table) Hashes(owner uint64, skip int, seed uint64, f func(hash uint64)) {
	c := t.owners.Get(owner)
	if c == nil {
		return
	}
	for _, e := range c.keys[min(skip, len(c.keys)):] {
		switch {
		case e == &t.allKeys:
		case seed == t.Seed:
			f(e.hash)
		default:
			f(xxh3.HashSeed(e.name, seed))
		}
	}
}

// SetSeed changes Seed, unless a key is locked or waited for.
func (t *Table) SetSeed(seed uint64) {
	if t.Seed != seed && t.keys.len == 0 {
		t.Seed = seed
	}
}

// Release releases all locks of owner and removes it from all queues.
func (t *Table) Release(owner uint64) {
	c := t.owners.Get(owner)
	if c == nil {
		return
	}
	t.owners.Delete(owner)
	for _, key := range c.waits {
		t.cancel(key, owner)
	}
	for _, e := range c.keys {
		if e == &t.allKeys {
			e.owner = 0
			t.allDirty = true
			continue
		}
		t.removeHolder(e, owner)
		t.markDirty(e)
	}
	if t.spareCount < maxSpare {
		clear(c.keys)
		*c = claims{keys: c.keys[:0], next: t.spare}
		t.spare = c
		t.spareCount++
	}
	if invariants.Enabled {
		t.checkInvariants()
	}
}

// MayHaveRunnable reports whether Next might return a waiter, because locks have been released or queues have changed.
func (t *Table) MayHaveRunnable() bool {
	return len(t.dirty) > 0 || t.allDirty || len(t.allKeys.queue) > 0
}

// Next dequeues and returns the next waiter that can proceed. After releasing locks, call Next until ok is false. If
// the waiter is a saga, it has been granted its lock. If it is a command, the caller must run it immediately, before
// any other call on the table.
func (t *Table) Next() (w Waiter, ok bool) {
	t.expandAllDirty()
	for t.dirtyAt < len(t.dirty) {
		e := t.dirty[t.dirtyAt]
		if len(e.queue) > 0 && t.canGrant(e, &e.queue[0]) {
			w = t.pop(e)
			if w.Owner != 0 {
				t.grant(w)
			}
			return w, true
		}
		t.dirty[t.dirtyAt], e.dirty = nil, false
		t.dirtyAt++
		t.prune(e)
	}
	t.dirty, t.dirtyAt = t.dirty[:0], 0
	if q := t.allKeys.queue; len(q) > 0 && t.canGrantAll(q[0].Owner) {
		w = t.pop(&t.allKeys)
		if w.Owner != 0 {
			t.grant(w)
		} else {
			t.allDirty = true
		}
		return w, true
	}
	return Waiter{}, false
}

// Requeue undoes the call of Next that has just returned the command w.
func (t *Table) Requeue(w Waiter) { t.enqueue(w) }

// RemoveCommands removes all commands from their queues and returns their Run functions in order of arrival.
func (t *Table) RemoveCommands() (runs []func()) {
	var out []Waiter
	remove := func(e *entry) {
		e.queue = slices.DeleteFunc(e.queue, func(w Waiter) bool {
			if w.Run == nil {
				return false
			}
			out = append(out, w)
			t.waiting--
			return true
		})
	}
	remove(&t.allKeys)
	for e := range t.keys.all() {
		remove(e)
	}
	t.allDirty = true
	slices.SortFunc(out, func(a, b Waiter) int { return cmp.Compare(a.rank.arrival, b.rank.arrival) })
	for _, w := range out {
		runs = append(runs, w.Run)
	}
	return runs
}

// Holders appends to dst the sagas other than owner whose locks conflict with key, oldest first.
func (t *Table) Holders(dst []uint64, key Key, owner uint64) []uint64 {
	if t.allKeys.owner != 0 && t.allKeys.owner != owner {
		dst = append(dst, t.allKeys.owner)
	}
	if !key.All {
		if e := t.find(key); e != nil {
			dst = e.holders(dst, owner)
		}
		return dst
	}
	for o, c := range t.owners.All() {
		if o != owner && o != t.allKeys.owner && len(c.keys) > 0 {
			dst = append(dst, o)
		}
	}
	slices.Sort(dst) // map iteration order must not affect the result
	return dst
}

// holders appends the holders of e other than owner, oldest first.
func (e *entry) holders(dst []uint64, owner uint64) []uint64 {
	if e.owner != 0 && e.owner != owner {
		return append(dst, e.owner)
	}
	from := len(dst)
	for _, o := range e.sharers {
		if o != owner {
			dst = append(dst, o)
		}
	}
	slices.Sort(dst[from:])
	return dst
}

// HasOlderWaiter reports whether a saga older than owner is waiting for key.
func (t *Table) HasOlderWaiter(key Key, owner uint64) bool {
	older := func(q []Waiter) bool {
		oldest := slices.IndexFunc(q, func(w Waiter) bool { return w.Owner != 0 }) // Commands can be ahead of it.
		return oldest >= 0 && q[oldest].Owner < owner
	}
	e := t.find(key)
	return older(t.allKeys.queue) || e != nil && older(e.queue)
}

// AwaitedBy reports whether a saga for which match is true is among the first limit waiters for an individual key.
func (t *Table) AwaitedBy(key Key, limit int, match func(owner uint64) bool) bool {
	e := t.find(key)
	return e != nil && slices.ContainsFunc(e.queue[:min(limit, len(e.queue))], func(w Waiter) bool {
		return w.Owner != 0 && match(w.Owner)
	})
}

// WaitingFor returns the keys that owner is waiting for, or nil.
func (t *Table) WaitingFor(owner uint64) []Key {
	if t.waiting == 0 {
		return nil
	}
	if c := t.owners.Get(owner); c != nil && len(c.waits) > 0 {
		return c.waits
	}
	return nil
}
