package keyspace

import "github.com/troupedb/troupe/shard/data"

// Journal has the inverse operations that undo a saga's changes on this shard. Rollback runs them
// backwards, so that each finds the state which its change has left. The journal keeps replaced
// objects until it is cleared. The saga's keys are locked meanwhile, so that nobody else changes
// them.
type Journal struct {
	undo        []undoEntry
	bytes       []byte        // names and values of the entries
	funcs       []func()      // functions of entries of the kind undoOther
	elements    []NamedObject // the values that have changed elements
	replaced    []Object
	extents     []*data.Extent // with large strings as they were
	lastInserts *insertRun     // the last entry, if it is one, or nil
	// made is a value that has come into being since the journal began. Its elements need no entries, as its key
	// has one from before.
	created Object
}

// inserts is an entry for elements that were inserted next to each other in a large list.
type insertRun struct {
	of    ListObject
	at, n int
	entry int // index in the journal
}

// undo is an entry, which undoes one change. It has no pointers, so that it costs the garbage collector
// nothing: most calls are never undone.
type undoEntry struct {
	hash    uint64
	expiry  int64
	from    int // position of the name in the journal's bytes; the value follows it
	name    int32
	val     int32
	clock   uint32 // or the index in elements or others
	slot    uint16
	db      uint8
	tag     byte
	kind    undoKind
	existed bool // the element existed, or the key did as a string or a small collection
}

type undoKind uint8

const (
	undoKey     undoKind = iota // restores a key
	undoElement                 // restores an element of elements[clock]
	undoFunc                    // calls others[clock]
)

// Record makes j the journal of the changes that follow; nil: they have none.
func (ks *Keyspace) SetJournal(j *Journal) {
	ks.journal, ks.observed = j, j != nil || len(ks.observers) > 0
}

// Journaling tells whether there is a journal, so that changes outside of the data need Undo.
func (ks *Keyspace) Journaling() bool { return ks.journal != nil }

// Undo adds a function to the journal that undoes a change outside of the data.
func (ks *Keyspace) AddUndo(f func()) {
	j := ks.journal
	j.undo = append(j.undo, undoEntry{kind: undoFunc, clock: uint32(len(j.funcs))})
	j.funcs = append(j.funcs, f)
}

// Rollback undoes everything in j.
func (ks *Keyspace) Rollback(j *Journal) {
	was := ks.journal
	ks.SetJournal(nil)
	for i := len(j.undo) - 1; i >= 0; i-- {
		switch u := &j.undo[i]; {
		case u.kind == undoFunc:
			j.funcs[u.clock]()
		case u.kind == undoKey:
			ks.restore(u, j)
		case u.existed:
			j.elements[u.clock].Put(j.nameAndValue(u))
		default:
			name, _ := j.nameAndValue(u)
			j.elements[u.clock].Drop(name)
		}
	}
	ks.SetJournal(was)
	// The kept objects are in use again, so they are no garbage.
	j.clear()
}

// Forget makes the changes in j final.
func (ks *Keyspace) Commit(j *Journal) {
	for _, o := range j.replaced {
		ks.discardObject(o)
	}
	j.clear()
}

// How many entries and bytes a journal may have had for its memory to be used again.
const (
	maxReusedEntries = 256
	maxReusedBytes   = 16 << 10
)

func (j *Journal) clear() {
	for _, e := range j.extents {
		e.Release()
	}
	j.created, j.extents = nil, nil
	if cap(j.undo) > maxReusedEntries || cap(j.bytes) > maxReusedBytes {
		*j = Journal{}
		return
	}
	if len(j.funcs)+len(j.elements)+len(j.replaced) > 0 {
		clear(j.funcs)
		clear(j.elements)
		clear(j.replaced)
		j.funcs, j.elements, j.replaced, j.lastInserts = j.funcs[:0], j.elements[:0], j.replaced[:0], nil
	}
	j.undo, j.bytes = j.undo[:0], j.bytes[:0]
}

// inserted records that an element is inserted into a large list. Elements next to each other are one
// entry.
func (j *Journal) addInsert(ks *Keyspace, of ListObject, i int) {
	if r := j.lastInserts; r != nil && r.entry == len(j.undo)-1 && r.of == of && r.at <= i && i <= r.at+r.n {
		r.n++
		return
	}
	r := &insertRun{of: of, at: i, n: 1, entry: len(j.undo)}
	j.lastInserts = r
	ks.AddUndo(func() { r.of.RemoveAt(ks, r.at, r.n) })
}

// part adds an entry that brings back the value of an element, or that there was none.
func (j *Journal) addElement(of NamedObject, name, val []byte, was bool) {
	j.add(undoEntry{kind: undoElement, clock: uint32(len(j.elements)), existed: was}, name, val)
	j.elements = append(j.elements, of)
}

// add adds an entry with copies of a name and a value.
func (j *Journal) add(u undoEntry, name, val []byte) {
	u.from, u.name, u.val = len(j.bytes), int32(len(name)), int32(len(val))
	j.bytes = append(append(j.bytes, name...), val...)
	j.undo = append(j.undo, u)
}

// texts returns the name and the value of an entry.
func (j *Journal) nameAndValue(u *undoEntry) (name, val []byte) {
	b := j.bytes[u.from : u.from+int(u.name)+int(u.val)]
	return b[:u.name:u.name], b[u.name:]
}

// Len returns how many entries j has.
func (j *Journal) Len() int { return len(j.undo) }

// Empty tells whether j has no entries.
func (j *Journal) Empty() bool { return len(j.undo) == 0 }

// largeUndo is from how many bytes on a value is copied to memory of its own.
const largeUndo = 64 << 10

// remember adds the key's present state to the journal, before the key is changed or removed.
func (ks *Keyspace) journalKey(k *Key, r data.Ref) {
	u := undoEntry{hash: k.Hash, slot: k.Slot, db: k.DB}
	if r == 0 {
		ks.journal.add(u, k.Name, nil)
		return
	}
	if ks.isLinked(r) {
		ks.journalObject(k, r)
		return
	}
	u.existed, u.expiry, u.tag, u.clock = true, ks.Arena.Expiry(r), ks.Arena.Tag(r), ks.Arena.Clock(r)
	val := ks.Arena.Val(r)
	if len(val) < largeUndo {
		ks.journal.add(u, k.Name, val)
		return
	}
	if ks.Kind(r) == String { // others are written to where they are: see EditPacked
		if e := ks.Arena.PinValue(r); e != nil {
			key, before := k.clone(), u // which would be on the heap for small values, too
			ks.journal.extents = append(ks.journal.extents, e)
			ks.AddUndo(func() { ks.restoreKey(&key, &before, val) })
			return
		}
	}
	own := &Journal{}
	own.add(u, k.Name, val)
	ks.AddUndo(func() { ks.restore(&own.undo[0], own) })
}

// lookBack is how many entries has checks.
const lookBack = 8

// has tells whether one of the last entries already has the state of the key. So a script that changes
// one small collection again and again makes one copy. has stops at an entry with a function, as that
// may stand for a rename of the key.
func (j *Journal) hasRecentEntry(k *Key) bool {
	for i := len(j.undo) - 1; i >= max(len(j.undo)-lookBack, 0) && j.undo[i].kind == undoKey; i-- {
		if u := &j.undo[i]; u.hash == k.Hash && u.db == k.DB {
			if name, _ := j.nameAndValue(u); string(name) == string(k.Name) {
				return true
			}
		}
	}
	return false
}

// restore brings a key back to the state in an entry.
func (ks *Keyspace) restore(u *undoEntry, j *Journal) {
	name, val := j.nameAndValue(u)
	ks.restoreKey(&Key{Name: name, Hash: u.hash, Slot: u.slot, DB: u.db}, u, val)
}

func (ks *Keyspace) restoreKey(k *Key, u *undoEntry, val []byte) {
	ks.notify(Observer.Key, k)
	ks.erase(k)
	if u.existed {
		to := ks.insert(k, u.tag, len(val), u.expiry)
		ks.Arena.SetClock(to, u.clock)
		copy(ks.Arena.Val(to), val)
	}
}

func (ks *Keyspace) journalObject(k *Key, r data.Ref) {
	key, expiry, clock, o := k.clone(), ks.Arena.Expiry(r), ks.Arena.Clock(r), ks.Object(r)
	ks.AddUndo(func() {
		ks.erase(&key)
		ks.PutObject(&key, 0, o, expiry)
		ks.Arena.SetClock(ks.lookup(&key), clock)
	})
}

// shortString is up to how many bytes a string is copied as a whole, as counters are. That needs no
// function.
const shortString = 64

// rememberBytes adds the length of the string in record r, and its bytes from position from on, to the
// journal, before they are changed.
func (ks *Keyspace) journalBytes(k *Key, r data.Ref, bytes []byte, from int) {
	if len(ks.Arena.Val(r)) <= shortString {
		ks.journalKey(k, r)
		return
	}
	key, t, n := k.clone(), ks.Arena.Tag(r), len(ks.Arena.Val(r))
	was := append([]byte(nil), bytes...)
	ks.AddUndo(func() {
		ks.notify(Observer.Key, &key)
		r := ks.lookup(&key)
		ks.Arena.SetTag(r, t)
		copy(ks.resizeString(&key, r, n)[min(from, n):], was)
	})
}

// erase removes the key if it exists.
func (ks *Keyspace) erase(k *Key) {
	if r := ks.lookup(k); r != 0 {
		ks.Remove(k, r)
	}
}

// dispose frees an object without a key. If there is a journal, which may bring it back, it is freed
// with that.
func (ks *Keyspace) dispose(o Object) {
	if ks.journal != nil {
		ks.journal.replaced = append(ks.journal.replaced, o)
		return
	}
	ks.discardObject(o)
}
