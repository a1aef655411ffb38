package locks

import (
	"cmp"
	"slices"
	"strings"
	"unsafe"
)

// Key is what a lock is on: one key of a database or, with All, every key of every database.
type Key struct {
	Name string
	DB   uint8
	All  bool
}

// KeyOf returns a key without a copy of its name, so it is valid as long as name does not change. A Table copies the names that it keeps.
func KeyOf(db int, name []byte) Key {
	return Key{DB: uint8(db), Name: unsafe.String(unsafe.SliceData(name), len(name))}
}

// Table has the locks of a shard. Its zero value is empty.
type Table struct {
	// Seed is the seed for hashes of keys.
	Seed uint64

	keys        index // keys that are locked or waited for, without All
	allKeys     entry // the lock on all keys
	owners      SagaMap[uint64, claims]
	held        int // locks held, without whole; a shared one counts for each holder
	multiShared int // keys that several sagas share
	waiting     int // waiters in all queues

	youngest uint64 // the youngest saga seen
	arrivals uint64
	dirty    []*entry // from dirtyAt on: entries whose waiters may go on
	dirtyAt  int
	allDirty bool

	// Memory for new claims, so that a saga without contention allocates nothing.

	spare  *claims // a chain
	spares int
}

// maxSpare bounds the number of spare entries, and of spare claims.
const maxSpare = 1024

type entry struct {
	name    []byte
	hash    uint64
	next    *entry   // in its bucket, or among the spare ones
	owner   uint64   // who holds it exclusively, 0: nobody
	sharers []uint64 // who share it
	queue   []Waiter
	db      uint8
	dirty   bool // it is in Table.dirty
}

func (e *entry) held() bool { return e.owner != 0 || len(e.sharers) > 0 }

func (e *entry) heldBy(owner uint64) bool {
	return e.owner == owner || slices.Contains(e.sharers, owner)
}

// claims are the locks that a saga holds, and those that it waits for.
type claims struct {
	keys  []*entry
	waits []Key
	next  *claims // among the spare ones
}

// Waiter is a saga or a command in a queue.
type Waiter struct {
	Key   Key
	Owner uint64 // 0: a command
	// Run runs the command; nil for a saga.
	Run    func()
	rank   rank
	shared bool
}

// rank orders waiters, the smallest first.
type rank struct{ age, arrival uint64 }

func (r rank) before(o rank) bool {
	return r.age < o.age || r.age == o.age && r.arrival < o.arrival
}

// Len returns how many locks are held or waited for.
func (t *Table) Len() int {
	n := t.held + t.waiting
	if t.allKeys.owner != 0 {
		n++
	}
	return n
}

// Held tells whether a command on key must wait: somebody holds, or waits for, a lock that conflicts
// with it.
func (t *Table) Blocks(key Key) bool {
	if key.All {
		return t.Len() > 0
	}
	if t.allKeys.owner != 0 || len(t.allKeys.queue) > 0 {
		return true
	}
	return t.find(key) != nil
}

// Shared tells whether only sagas that share the key hold it, and nobody waits for it.
func (t *Table) OnlyShared(key Key) bool {
	if key.All || t.allKeys.owner != 0 || len(t.allKeys.queue) > 0 {
		return false
	}
	e := t.find(key)
	return e != nil && len(e.sharers) > 0 && len(e.queue) == 0
}

// Taken tells whether a saga has locked the key.
func (t *Table) Locked(key Key) bool {
	if t.allKeys.owner != 0 {
		return true
	}
	e := t.find(key)
	return e != nil && e.held()
}

// Crowded tells whether several sagas share a key.
func (t *Table) HasSharedKeys() bool { return t.multiShared > 0 }

// Alone makes the shared lock of a saga exclusive. If others share the key, the saga loses its lock
// and is queued for an exclusive one; then Alone returns false.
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

// Wait adds a command to the queue of key.
func (t *Table) Wait(key Key, run func()) {
	t.arrivals++
	key.Name = strings.Clone(key.Name)
	t.enqueue(Waiter{Key: key, Run: run, rank: rank{t.youngest, t.arrivals}})
}

// Acquire locks key for a saga. It returns false if the saga must wait: then it is queued, and Next
// returns it when it has the lock. If the saga has the lock already, that stays as it is.
func (t *Table) Acquire(key Key, owner uint64) bool {
	return t.acquire(Waiter{Key: key, Owner: owner, rank: rank{age: owner}})
}

// Share is Acquire for a shared lock on one key. All locks of a saga are shared, or none.
func (t *Table) AcquireShared(key Key, owner uint64) bool {
	return t.acquire(Waiter{Key: key, Owner: owner, rank: rank{age: owner}, shared: true})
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
	free := false
	if w.Key.All {
		free = t.waiting == 0 && t.canGrantAll(w.Owner)
	} else {
		free = t.canGrant(e, &w) && (e == nil || len(e.queue) == 0 || w.rank.before(e.queue[0].rank))
	}
	if free {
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

// Give locks a key for owner before all who wait for it. Nobody may hold it.
func (t *Table) ForceAcquire(key Key, owner uint64) {
	if t.Locked(key) {
		panic("locks: given twice: " + key.Name)
	}
	t.youngest = max(t.youngest, owner)
	t.addHolder(t.entry(key), &Waiter{Owner: owner})
}

// Keys calls f with each key that owner has locked, without All.
func (t *Table) Keys(owner uint64, f func(Key)) {
	if c := t.owners.Get(owner); c != nil {
		for _, e := range c.keys {
			if e != &t.allKeys {
				f(Key{Name: string(e.name), DB: e.db})
			}
		}
	}
}

// Release releases all locks of owner, and removes it from all queues.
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
	if t.spares < maxSpare {
		clear(c.keys)
		*c = claims{keys: c.keys[:0], next: t.spare}
		t.spare = c
		t.spares++
	}
}

// Stirred tells whether Next may find somebody, as locks were released or queues have changed.
func (t *Table) MayHaveRunnable() bool {
	return len(t.dirty) > 0 || t.allDirty || len(t.allKeys.queue) > 0
}

// Next removes the next waiter that can go on from its queue. Call it after locks were released, until
// ok is false. A saga has its lock then. A command is to be run at once, before any other call.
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

// Expel removes all commands from their queues, and returns their Run functions in the order of their
// arrival.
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

// Holders appends to dst the sagas whose locks conflict with key, without owner, in order of age.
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
	slices.Sort(dst) // map order must not have effects
	return dst
}

// holders appends the holders of e, without owner, in order of age.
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

// Outranked tells whether a saga older than owner waits for key.
func (t *Table) HasOlderWaiter(key Key, owner uint64) bool {
	older := func(q []Waiter) bool { return len(q) > 0 && q[0].Owner != 0 && q[0].Owner < owner }
	e := t.find(key)
	return older(t.allKeys.queue) || e != nil && older(e.queue)
}

// Waits returns the keys that owner waits for, nil if there are none.
func (t *Table) WaitingFor(owner uint64) []Key {
	if t.waiting == 0 {
		return nil
	}
	if c := t.owners.Get(owner); c != nil && len(c.waits) > 0 {
		return c.waits
	}
	return nil
}
