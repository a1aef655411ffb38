package locks

import (
	"bytes"
	"cmp"
	"slices"
)

// canGrant reports whether the lock on entry e can be granted to w. It considers e's holders and any earlier waiter for
// the all-keys lock, but not e's own queue.
func (t *Table) canGrant(e *entry, w *Waiter) bool {
	switch {
	case e != nil && (e.owner != 0 || len(e.sharers) > 0 && !w.shared):
		return false
	case t.allKeys.owner != 0:
		return t.allKeys.owner == w.Owner
	}
	return len(t.allKeys.queue) == 0 || w.rank.before(t.allKeys.queue[0].rank)
}

// canGrantAll reports whether the all-keys lock can be granted to owner, which is 0 for a command. That requires that
// no other saga holds any lock. Waiters on individual keys can be ignored: once the dirty queues have been processed,
// each such waiter is blocked either by a holder or by an earlier waiter for the all-keys lock.
func (t *Table) canGrantAll(owner uint64) bool {
	heldByOwner := 0
	if c := t.owners.Get(owner); c != nil {
		heldByOwner = len(c.keys)
	}
	return t.allKeys.owner == 0 && t.held == heldByOwner
}

func (t *Table) claims(owner uint64) *claims {
	c := t.owners.Get(owner)
	if c == nil {
		if c = t.spare; c != nil {
			t.spare, c.next = c.next, nil
			t.spareCount--
		} else {
			c = &claims{}
		}
		t.owners.Put(owner, c)
	}
	return c
}

// find returns the entry for a key, or nil.
func (t *Table) find(key Key) *entry { return t.keys.find(key, t.keys.hash(key, t.Seed)) }

// entry returns the entry for a key, creating it if necessary.
func (t *Table) entry(key Key) *entry {
	if key.All {
		return &t.allKeys
	}
	if e := t.find(key); e != nil {
		return e
	}
	return t.keys.insert(key, t.keys.hash(key, t.Seed))
}

// addHolder makes w's saga a holder of e.
func (t *Table) addHolder(e *entry, w *Waiter) {
	if w.shared {
		if e.sharers = append(e.sharers, w.Owner); len(e.sharers) == 2 {
			t.multiShared++
		}
	} else {
		e.owner = w.Owner
	}
	if e != &t.allKeys {
		t.held++
	}
	c := t.claims(w.Owner)
	c.keys = append(c.keys, e)
}

// removeHolder releases owner's lock on e, which must not be t.allKeys.
func (t *Table) removeHolder(e *entry, owner uint64) {
	t.held--
	if e.owner == owner {
		e.owner = 0
		return
	}
	i, last := slices.Index(e.sharers, owner), len(e.sharers)-1
	e.sharers[i] = e.sharers[last]
	e.sharers = e.sharers[:last]
	if last == 1 {
		t.multiShared--
	}
}

// markDirty schedules e's queue to be checked by Next, or removes e if it is no longer needed.
func (t *Table) markDirty(e *entry) {
	switch {
	case e.dirty:
	case len(e.queue) == 0:
		t.prune(e)
	default:
		e.dirty = true
		t.dirty = append(t.dirty, e)
	}
}

// grant makes w a holder after it has been removed from its queue.
func (t *Table) grant(w Waiter) {
	c := t.claims(w.Owner)
	c.waits = slices.DeleteFunc(c.waits, func(k Key) bool { return k == w.Key })
	t.addHolder(t.entry(w.Key), &w)
}

// enqueue inserts w into its key's queue in rank order.
func (t *Table) enqueue(w Waiter) {
	e := t.entry(w.Key)
	at, _ := slices.BinarySearchFunc(e.queue, w.rank, func(q Waiter, r rank) int {
		if q.rank.before(r) {
			return -1
		}
		return 1
	})
	e.queue = slices.Insert(e.queue, at, w)
	t.waiting++
}

func (t *Table) pop(e *entry) Waiter {
	w := e.queue[0]
	e.queue[0] = Waiter{}
	e.queue = e.queue[1:]
	if len(e.queue) == 0 {
		e.queue = nil
	}
	t.waiting--
	return w
}

// cancel removes a saga from the queue of key.
func (t *Table) cancel(key Key, owner uint64) {
	e := t.entry(key)
	before := len(e.queue)
	e.queue = slices.DeleteFunc(e.queue, func(w Waiter) bool { return w.Owner == owner })
	t.waiting -= before - len(e.queue)
	if key.All {
		t.allDirty = true
		return
	}
	t.markDirty(e)
}

// expandAllDirty replaces the allDirty flag with a list of all entries, ordered by their first waiters.
func (t *Table) expandAllDirty() {
	if !t.allDirty {
		return
	}
	t.allDirty = false
	t.dirty, t.dirtyAt = t.dirty[:0], 0
	for e := range t.keys.all() {
		e.dirty = true
		t.dirty = append(t.dirty, e)
	}
	slices.SortFunc(t.dirty, func(a, b *entry) int {
		x, y := a.firstRank(), b.firstRank()
		switch {
		case x.before(y):
			return -1
		case y.before(x):
			return 1
		}
		return cmp.Or(cmp.Compare(a.db, b.db), bytes.Compare(a.name, b.name))
	})
}

// firstRank returns the rank of the first waiter.
func (e *entry) firstRank() rank {
	if len(e.queue) > 0 {
		return e.queue[0].rank
	}
	return rank{}
}

// prune removes an entry if it has no holders or waiters.
func (t *Table) prune(e *entry) {
	if !e.held() && len(e.queue) == 0 {
		t.keys.remove(e)
	}
}
