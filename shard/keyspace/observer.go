package keyspace

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// Every change to the data is reported exactly once, before it is made. The keyspace reports changes to keys itself,
// and the data types report changes to the elements of large values through the Will methods. A report goes to the
// journal, which can undo the change, and to all observers. Changes to a value that is not stored under a key yet are
// not reported, because the whole key is reported when the value is stored.

// Observer is notified of every change before it is made, including the changes made by a rollback. Arguments are valid
// only during the call. An Observer must not modify the keyspace.
type Observer interface {
	// Key reports that the key is about to be created, replaced or removed.
	Key(k *Key)
	// Packed reports that the key's small collection is about to be changed or converted to a large one. before holds
	// its current bytes.
	Packed(k *Key, before []byte)
	// Expiry reports that the key's expiry is about to change.
	Expiry(k *Key)
	// Bytes reports that the bytes [from, to) of the key's string or byte value are about to be changed or appended.
	Bytes(k *Key, from, to int)
	// Resized reports that the key's string or byte value is about to be truncated or padded with zeros. kept is the
	// smaller of its old and new lengths.
	Resized(k *Key, kept int)
	// Renamed reports that a key's value and expiry are about to move to another key, which does not exist.
	Renamed(from, to *Key)
	// Element reports that an element of the key's large value is about to be added, changed or removed. h is the hash
	// of its name.
	Element(k *Key, obj TableObject, h uint64, name []byte)
	// Part reports that a named part of the key's OrderedObject, such as a stream entry, is about to be added, changed
	// or removed.
	Part(k *Key, obj OrderedObject, name []byte)
	// Spliced is like Part for a change within an existing part.
	Spliced(k *Key, obj OrderedObject, name []byte, s Splice)
	// Inserted reports that val is about to be inserted at index i of the key's large list. i may equal the list's
	// length.
	Inserted(k *Key, obj ListObject, i int, val []byte)
	// Removed reports that n elements are about to be removed from the key's large list, starting at index i.
	Removed(k *Key, obj ListObject, i, n int)
	// Replaced reports that element i of the key's large list is about to be set to val.
	Replaced(k *Key, obj ListObject, i int, val []byte)
	// Flushed reports that all keys of a database are about to be removed. If the flush is rolled back, Flushed is
	// called again, followed by Key for each restored key.
	Flushed(db int)
	// Swapped reports that two databases are about to be swapped.
	Swapped(a, b int)
}

// Observe reports every change to o until end is called.
func (ks *Keyspace) Observe(o Observer) (end func()) {
	ks.observers = append(ks.observers, o)
	ks.observed = true
	return func() {
		ks.observers = slices.DeleteFunc(ks.observers, func(other Observer) bool { return other == o })
		ks.SetJournal(ks.journal)
	}
}

// keyForObservers returns the key under which obj is stored. The result is valid until the next change is reported. It
// is nil if there are no observers or obj is not stored under a key.
func (ks *Keyspace) keyForObservers(obj Object) *Key {
	if len(ks.observers) == 0 || obj.link().ref == 0 {
		return nil
	}
	return ks.keyOfObject(obj)
}

// keyOfObject is like keyForObservers for a value that is stored under a key, whether or not there are observers.
func (ks *Keyspace) keyOfObject(obj Object) *Key {
	if ks.cachedObject == obj {
		return &ks.cachedKey
	}
	r := obj.link().ref
	for db := range ks.dbs {
		if ks.dbs[db].keys == 0 {
			continue
		}
		if k := ks.keyOf(db, r); ks.lookup(&k) == r {
			ks.cachedKey, ks.cachedObject = k, obj
			return &ks.cachedKey
		}
	}
	panic("keyspace: cannot find the key of a large value")
}

// copyElement returns a copy of element that is valid until the next change is reported.
func (ks *Keyspace) copyElement(element []byte) []byte {
	if len(element) > maxReusedNameBytes {
		return bulk.Append(nil, element)
	}
	ks.scratchElement = append(ks.scratchElement[:0], element...)
	return ks.scratchElement
}

// Observed reports whether there is a journal or an observer.
func (ks *Keyspace) Observed() bool { return ks.observed }

// willChange reports that a key is about to change. r is the key's current record, or 0 if the key does not exist.
func (ks *Keyspace) willChange(k *Key, r data.Ref) {
	if ks.journal != nil {
		ks.journalKey(k, r)
	}
	ks.notify(Observer.Key, k)
}

// notify calls the given method of every observer. Here and in the functions below, observers receive copies, so that
// the callers' arguments do not escape to the heap.
func (ks *Keyspace) notify(method func(Observer, *Key), k *Key) {
	if len(ks.observers) == 0 {
		return
	}
	ks.scratchKey.copyFrom(k)
	for _, o := range ks.observers {
		method(o, &ks.scratchKey)
	}
}

func (ks *Keyspace) notifyBytes(k *Key, from, to int) {
	if len(ks.observers) == 0 {
		return
	}
	ks.scratchKey.copyFrom(k)
	for _, o := range ks.observers {
		o.Bytes(&ks.scratchKey, from, to)
	}
}

func (ks *Keyspace) notifyResized(k *Key, kept int) {
	ks.notify(func(o Observer, k *Key) { o.Resized(k, kept) }, k)
}

func (ks *Keyspace) notifyRenamed(from, to *Key) {
	if len(ks.observers) == 0 {
		return
	}
	oldKey, newKey := from.clone(), to.clone()
	for _, o := range ks.observers {
		o.Renamed(&oldKey, &newKey)
	}
}

// WillSet reports that an element of a large value is about to be added, changed or removed. h is the hash of its name,
// and r is its record, or 0 if it does not exist.
func (ks *Keyspace) WillSet(obj TableObject, h uint64, name []byte, r data.Ref) {
	if ks.observed && obj.link().ref != 0 {
		ks.reportElement(obj, h, name, r)
	}
}

func (ks *Keyspace) reportElement(obj TableObject, h uint64, name []byte, r data.Ref) {
	if j := ks.journal; j != nil && Object(obj) != j.created {
		if r != 0 {
			j.addElement(obj, name, ks.Arena.Val(r), ks.Arena.Expiry(r), true)
		} else {
			j.addElement(obj, name, nil, 0, false)
		}
	}
	if k := ks.keyForObservers(obj); k != nil {
		part := ks.copyElement(name)
		for _, o := range ks.observers {
			o.Element(k, obj, h, part)
		}
	}
}

// WillInsert reports that val is about to be inserted at index i of a large list. i may equal the list's length.
func (ks *Keyspace) WillInsert(obj ListObject, i int, val []byte) {
	if !ks.observed || obj.link().ref == 0 {
		return
	}
	if j := ks.journal; j != nil && Object(obj) != j.created {
		j.addInsert(ks, obj, i)
	}
	if k := ks.keyForObservers(obj); k != nil {
		part := ks.copyElement(val)
		for _, o := range ks.observers {
			o.Inserted(k, obj, i, part)
		}
	}
}

// WillRemove reports that n elements are about to be removed from a large list, starting at index i.
func (ks *Keyspace) WillRemove(obj ListObject, i, n int) {
	if !ks.observed || obj.link().ref == 0 || n == 0 {
		return
	}
	if ks.journal != nil {
		saved := ks.journal.cloneElements(obj, i, n)
		ks.AddUndo(func() {
			for at, val := range saved {
				obj.InsertAt(ks, i+at, val)
			}
		})
	}
	if k := ks.keyForObservers(obj); k != nil {
		for _, o := range ks.observers {
			o.Removed(k, obj, i, n)
		}
	}
}

// WillReplace reports that element i of a large list is about to be set to val.
func (ks *Keyspace) WillReplace(obj ListObject, i int, val []byte) {
	if !ks.observed || obj.link().ref == 0 {
		return
	}
	if ks.journal != nil {
		old := ks.journal.cloneElements(obj, i, 1)[0]
		ks.AddUndo(func() { obj.ReplaceAt(ks, i, old) })
	}
	if k := ks.keyForObservers(obj); k != nil {
		part := ks.copyElement(val)
		for _, o := range ks.observers {
			o.Replaced(k, obj, i, part)
		}
	}
}

// cloneElements returns copies of n list elements, starting at index i, and counts their memory.
func (j *Journal) cloneElements(obj ListObject, i, n int) [][]byte {
	clones := make([][]byte, 0, n)
	obj.Items(i, func(text []byte) bool {
		clones = append(clones, slices.Clone(text))
		j.savedBytes += sliceBytes + len(text)
		return len(clones) < n
	})
	return clones
}
