package locks

import (
	"bytes"
	"cmp"
	"slices"
)

// admits tells whether neither a holder nor an earlier waiter for all keys stops w from having the key
// of e. It does not check the waiters of that key.
func (t *Table) canGrant(e *entry, w *Waiter) bool {
	switch {
	case e != nil && (e.owner != 0 || len(e.sharers) > 0 && !w.shared):
		return false
	case t.allKeys.owner != 0:
		return t.allKeys.owner == w.Owner
	}
	return len(t.allKeys.queue) == 0 || w.rank.before(t.allKeys.queue[0].rank)
}

// wholeFree tells whether nobody but owner (0: nobody) holds a lock. It need not check waiters for single
// keys: once the dirty queues are done, each of them waits for a holder, or for an earlier waiter
// for all keys.
func (t *Table) canGrantAll(owner uint64) bool {
	own := 0
	if c := t.owners.Get(owner); c != nil {
		own = len(c.keys)
	}
	return t.allKeys.owner == 0 && t.held == own
}

func (t *Table) claims(owner uint64) *claims {
	c := t.owners.Get(owner)
	if c == nil {
		if c = t.spare; c != nil {
			t.spare, c.next = c.next, nil
			t.spares--
		} else {
			c = &claims{}
		}
		t.owners.Put(owner, c)
	}
	return c
}

// find returns the entry of a key, nil if there is none.
func (t *Table) find(key Key) *entry { return t.keys.find(key, t.keys.hash(key, t.Seed)) }

// entry returns the entry of a key, a new one if there is none.
func (t *Table) entry(key Key) *entry {
	if key.All {
		return &t.allKeys
	}
	if e := t.find(key); e != nil {
		return e
	}
	return t.keys.insert(key, t.keys.hash(key, t.Seed))
}

// take makes w's saga a holder of e.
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

// leave ends owner's lock on e, which is not whole.
func (t *Table) removeHolder(e *entry, owner uint64) {
	t.held--
	if e.owner == owner {
		e.owner = 0
		return
	}
	i, last := slices.Index(e.sharers, owner), len(e.sharers)-1
	e.sharers[i] = e.sharers[last]
	if e.sharers = e.sharers[:last]; last == 1 {
		t.multiShared--
	}
}

// markDirty removes e if nobody needs it, and else makes Next check its queue.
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

// granted makes w a holder, after it was removed from its queue.
func (t *Table) grant(w Waiter) {
	c := t.claims(w.Owner)
	c.waits = slices.DeleteFunc(c.waits, func(k Key) bool { return k == w.Key })
	t.addHolder(t.entry(w.Key), &w)
}

// enqueue adds w to its key's queue, in the order of rank.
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

// spread replaces allDirty by a list of all entries, in the order of their first waiters.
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
		x, y := a.first(), b.first()
		switch {
		case x.before(y):
			return -1
		case y.before(x):
			return 1
		}
		return cmp.Or(cmp.Compare(a.db, b.db), bytes.Compare(a.name, b.name))
	})
}

// first returns the rank of the first waiter.
func (e *entry) first() rank {
	if len(e.queue) > 0 {
		return e.queue[0].rank
	}
	return rank{}
}

// prune removes the entry of a key that nobody holds or waits for.
func (t *Table) prune(e *entry) {
	if !e.held() && len(e.queue) == 0 {
		t.keys.remove(e)
	}
}
