package keyspace

import "github.com/troupedb/troupe/shard/data"

// Journal holds the inverse operations that undo a saga's changes on this shard. Rollback applies them in reverse
// order, so that each inverse runs against the state left by the original change. Replaced objects are retained until
// the journal is committed or rolled back. The saga's keys stay locked until then, so nothing else can change them.
type Journal struct {
	undo        []undoEntry
	bytes       []byte        // names and values of the entries
	funcs       []func()      // functions of the undoFunc entries
	elements    []NamedObject // the values to which the undoElement entries refer
	replaced    []garbage
	shared      []data.SharedValue // previous contents of large strings
	lastInserts *insertRun         // the most recent insertRun, or nil
	savedBytes  int                // the memory that funcs retain
	// created is the most recent large value created under this journal. Changes to its elements need no entries,
	// because rolling back its key removes the whole value.
	created Object
	// labelEntries stay in the label index until the journal ends.
	labelEntries []*labelEntry
}

// insertRun is a single journal entry for adjacent insertions into a large list.
type insertRun struct {
	list  ListObject
	at, n int
	entry int // index of the entry in the journal
}

// undoEntry undoes one change. Most entries are never used, so they must be cheap: the struct contains no pointers for
// the garbage collector to scan.
type undoEntry struct {
	hash    uint64
	expiry  int64
	offset  int // offset of the name in Journal.bytes; the value follows it
	nameLen int32
	valLen  int32
	clock   uint32 // the access clock, or an index into elements or funcs
	slot    uint16
	db      uint8
	tag     byte
	kind    undoKind
	existed bool // the element existed, or the key existed as a string or small collection
}

type undoKind uint8

const (
	undoKey     undoKind = iota // restores a key
	undoElement                 // restores an element of elements[clock]
	undoFunc                    // calls funcs[clock]
	undoBytes                   // restores the part of a byte value that starts at offset expiry
	undoResize                  // is like undoBytes, and makes the value end after that part
	undoSplice                  // restores the bytes [expiry, hash) of a part of elements[clock]
)

// SetJournal records subsequent changes in j. A nil j stops journaling.
func (ks *Keyspace) SetJournal(j *Journal) {
	ks.journal, ks.observed = j, j != nil || len(ks.observers) > 0
}

// Journaling reports whether a journal is set, in which case changes outside the keyspace must be registered with
// AddUndo.
func (ks *Keyspace) Journaling() bool { return ks.journal != nil }

// AddUndo adds a function to the current journal that undoes a change, such as one made outside the keyspace.
func (ks *Keyspace) AddUndo(f func()) {
	j := ks.journal
	j.undo = append(j.undo, undoEntry{kind: undoFunc, clock: uint32(len(j.funcs))})
	j.funcs = append(j.funcs, f)
}

// Rollback undoes all changes in j and clears it.
func (ks *Keyspace) Rollback(j *Journal) {
	prev := ks.journal
	ks.SetJournal(nil)
	for i := len(j.undo) - 1; i >= 0; i-- {
		switch u := &j.undo[i]; {
		case u.kind == undoFunc:
			j.funcs[u.clock]()
		case u.kind == undoKey:
			ks.restore(u, j)
		case u.kind == undoBytes, u.kind == undoResize:
			ks.restoreBytes(u, j)
		case u.kind == undoSplice:
			j.restoreSplice(u)
		case u.existed:
			name, val := j.nameAndValue(u)
			putElement(j.elements[u.clock], name, val, uint64(u.expiry))
		default:
			name, _ := j.nameAndValue(u)
			j.elements[u.clock].Drop(name)
		}
	}
	ks.SetJournal(prev)
	// The replaced objects are in use again, so they must not be freed.
	j.clear()
}

// Commit makes the changes in j final and clears it.
func (ks *Keyspace) Commit(j *Journal) {
	for _, o := range j.replaced {
		ks.discard(o)
	}
	j.clear()
}

// A journal's memory is reused only if it has not grown beyond these limits.
const (
	maxReusedEntries = 256
	maxReusedBytes   = 16 << 10
)

func (j *Journal) clear() {
	for _, v := range j.shared {
		v.Release()
	}
	for _, e := range j.labelEntries {
		e.release()
	}
	j.created, j.shared, j.labelEntries, j.savedBytes = nil, nil, nil, 0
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

// addInsert records an insertion into a large list. Adjacent insertions share one entry.
func (j *Journal) addInsert(ks *Keyspace, obj ListObject, i int) {
	if r := j.lastInserts; r != nil && r.entry == len(j.undo)-1 && r.list == obj && r.at <= i && i <= r.at+r.n {
		r.n++
		return
	}
	r := &insertRun{list: obj, at: i, n: 1, entry: len(j.undo)}
	j.lastInserts = r
	ks.AddUndo(func() { r.list.RemoveAt(ks, r.at, r.n) })
}

// addElement adds an entry that restores an element's value and expiry, or removes the element if it did not exist.
func (j *Journal) addElement(obj NamedObject, name, val []byte, expiry int64, existed bool) {
	j.add(undoEntry{kind: undoElement, clock: uint32(len(j.elements)), expiry: expiry, existed: existed}, name, val)
	j.elements = append(j.elements, obj)
}

// add adds an entry, copying name and val.
func (j *Journal) add(u undoEntry, name, val []byte) {
	u.offset, u.nameLen, u.valLen = len(j.bytes), int32(len(name)), int32(len(val))
	j.bytes = append(append(j.bytes, name...), val...)
	j.undo = append(j.undo, u)
}

// nameAndValue returns the name and the value of an entry.
func (j *Journal) nameAndValue(u *undoEntry) (name, val []byte) {
	b := j.bytes[u.offset : u.offset+int(u.nameLen)+int(u.valLen)]
	return b[:u.nameLen:u.nameLen], b[u.nameLen:]
}

// Len returns the number of entries in j.
func (j *Journal) Len() int { return len(j.undo) }

// entryBytes and funcBytes estimate the memory of an entry and of the closure of an undoFunc, and sliceBytes is the
// overhead of a saved list element.
const (
	entryBytes = 64
	funcBytes  = 128
	sliceBytes = 32
)

// Size estimates the memory that j keeps outside the footprint, in bytes.
func (j *Journal) Size() int {
	const interfaceBytes = 16
	return len(j.undo)*entryBytes + len(j.elements)*interfaceBytes + len(j.funcs)*funcBytes +
		len(j.bytes) + j.savedBytes
}

// Empty reports whether j has no entries.
func (j *Journal) Empty() bool { return len(j.undo) == 0 }

// largeUndo is the size in bytes at which a saved value is kept outside the journal's shared buffer.
const largeUndo = 64 << 10

// journalKey saves the key's current state in the journal before the key is changed or removed.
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
	ks.journal.savedBytes += len(k.Name) + len(val)
	if v, ok := ks.shareString(r); ok {
		key, before := k.clone(), u // capturing u itself would move it to the heap for small values too
		ks.journal.shared = append(ks.journal.shared, v)
		ks.AddUndo(func() {
			ks.notify(Observer.Key, &key)
			ks.erase(&key)
			ks.Arena.SetClock(ks.insertShared(&key, before.tag, v, before.expiry), before.clock)
		})
		return
	}
	separate := &Journal{}
	separate.add(u, k.Name, val)
	ks.AddUndo(func() { ks.restore(&separate.undo[0], separate) })
}

// recentEntries is the number of entries that hasRecentEntry checks.
const recentEntries = 8

// hasRecentEntry reports whether one of the last few entries already holds the key's state. This lets a script change a
// small collection repeatedly while copying it only once. The search stops at any entry other than undoKey, because
// that entry might be a rename of the key.
func (j *Journal) hasRecentEntry(k *Key) bool {
	for i := len(j.undo) - 1; i >= max(len(j.undo)-recentEntries, 0) && j.undo[i].kind == undoKey; i-- {
		if u := &j.undo[i]; u.hash == k.Hash && u.db == k.DB {
			if name, _ := j.nameAndValue(u); string(name) == string(k.Name) {
				return true
			}
		}
	}
	return false
}

// restore returns a key to the state saved in an entry.
func (ks *Keyspace) restore(u *undoEntry, j *Journal) {
	name, val := j.nameAndValue(u)
	k := &Key{Name: name, Hash: u.hash, Slot: u.slot, DB: u.db}
	ks.notify(Observer.Key, k)
	ks.erase(k)
	if u.existed {
		newRef := ks.insert(k, u.tag, len(val), contentCell(u.tag, val), u.expiry)
		ks.Arena.SetClock(newRef, u.clock)
		copy(ks.Arena.Val(newRef), val)
	}
}

func (ks *Keyspace) journalObject(k *Key, r data.Ref) {
	key, expiry, clock, o := k.clone(), ks.Arena.Expiry(r), ks.Arena.Clock(r), ks.Object(r)
	ks.journal.savedBytes += len(k.Name) + int(o.link().heapBytes)
	ks.AddUndo(func() {
		ks.erase(&key)
		ks.PutObject(&key, 0, o, expiry)
		ks.Arena.SetClock(ks.lookup(&key), clock)
	})
}

// shortString is the length up to which the journal saves a whole string, such as a counter, instead of only the
// changed range. Saving the whole string avoids allocating a closure.
const shortString = 64

// journalBytes saves part of the string in record r before it is changed. The argument oldBytes is that part, which
// starts at offset from. The string's length is saved as well.
func (ks *Keyspace) journalBytes(k *Key, r data.Ref, oldBytes []byte, from int) {
	if len(ks.Arena.Val(r)) <= shortString {
		ks.journalKey(k, r)
		return
	}
	key, t, n := k.clone(), ks.Arena.Tag(r), len(ks.Arena.Val(r))
	saved := append([]byte(nil), oldBytes...)
	ks.journal.savedBytes += len(k.Name) + len(saved)
	ks.AddUndo(func() {
		ks.notify(Observer.Key, &key)
		r := ks.lookup(&key)
		ks.Arena.SetTag(r, t)
		copy(ks.resizeString(&key, r, n)[min(from, n):], saved)
	})
}

// erase removes the key if it exists.
func (ks *Keyspace) erase(k *Key) {
	if r := ks.lookup(k); r != 0 {
		ks.Remove(k, r)
	}
}

// dispose frees an object that no longer has a key. If a journal is set, the object is freed only when the journal
// commits, because a rollback would restore it.
func (ks *Keyspace) dispose(o Object) {
	if ks.journal != nil {
		ks.journal.replaced = append(ks.journal.replaced, o)
		return
	}
	ks.discard(o)
}
