package keyspace

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
)

// Every change of the data is reported once, before it is made: changes of keys by the keyspace itself,
// those of elements of large values by the types, with the methods Will... below. The report goes to
// the journal, which can undo the change, and to all observers. Changes of a value that has no key yet
// are not reported, as its key will be.

// Observer takes a report of every change before it is made, also of those that undo others. Arguments
// are valid during the call. It must not change anything.
type Observer interface {
	// Key: the key is about to be created, replaced as a whole, or removed.
	Key(k *Key)
	// Packed: its small collection, whose bytes are given, is about to be changed, or to be replaced by a large one.
	Packed(k *Key, before []byte)
	// Expiry: its expiry is about to change.
	Expiry(k *Key)
	// Bytes: the bytes [from, to) of its string are about to change, or to be added.
	Bytes(k *Key, from, to int)
	// Renamed: a key's value and expiry move to another key, which does not exist.
	Renamed(from, to *Key)
	// Element: an element of the key's large value is about to be added, changed or removed. h is the
	// hash of its name.
	Element(k *Key, of TableObject, h uint64, name []byte)
	// Part: a part of the key's value is about to be added, changed or removed.
	Part(k *Key, of OrderedObject, name []byte)
	// Inserted: val is inserted before element i of the key's large list, or at its end.
	Inserted(k *Key, of ListObject, i int, val []byte)
	// Removed: n elements are removed, from element i on.
	Removed(k *Key, of ListObject, i, n int)
	// Replaced: element i becomes val.
	Replaced(k *Key, of ListObject, i int, val []byte)
	// Flushed: all keys of a database are about to be removed. If that is undone there is another
	// report of it, and then one of each key.
	Flushed(db int)
	// Swapped: two databases are about to be exchanged.
	Swapped(a, b int)
}

// Observe reports each change to o, until end is called.
func (ks *Keyspace) Observe(o Observer) (end func()) {
	ks.observers = append(ks.observers, o)
	ks.observed = true
	return func() {
		ks.observers = slices.DeleteFunc(ks.observers, func(other Observer) bool { return other == o })
		ks.SetJournal(ks.journal)
	}
}

// toTell returns the key of a large value, for observers, valid until the next report; nil: there are none, or it has no key.
func (ks *Keyspace) keyForObservers(of Object) *Key {
	r := of.link().at
	if len(ks.observers) == 0 || r == 0 {
		return nil
	}
	if ks.cachedObject == of {
		return &ks.cachedKey
	}
	for db := range ks.dbs {
		if ks.dbs[db].keys == 0 {
			continue
		}
		if k := ks.keyOf(db, r); ks.lookup(&k) == r {
			ks.cachedKey, ks.cachedObject = k, of
			return &ks.cachedKey
		}
	}
	panic("keyspace: a large value does not know its key")
}

// copyPart returns a copy of an element, valid until the next report.
func (ks *Keyspace) copyElement(element []byte) []byte {
	if cap(ks.scratchElement) > maxReusedNameBytes {
		ks.scratchElement = nil
	}
	ks.scratchElement = append(ks.scratchElement[:0], element...)
	return ks.scratchElement
}

// Reported tells whether there is a journal or an observer.
func (ks *Keyspace) Observed() bool { return ks.observed }

// willChange reports a change of a key, whose record is r, or 0.
func (ks *Keyspace) willChange(k *Key, r data.Ref) {
	if ks.journal != nil {
		ks.journalKey(k, r)
	}
	ks.notify(Observer.Key, k)
}

// tell reports a change of a key by the method what. Here and below observers get copies, so that the
// compiler can leave the arguments on the stack.
func (ks *Keyspace) notify(method func(Observer, *Key), k *Key) {
	if len(ks.observers) == 0 {
		return
	}
	ks.scratchKey.set(k)
	for _, o := range ks.observers {
		method(o, &ks.scratchKey)
	}
}

func (ks *Keyspace) notifyBytes(k *Key, from, to int) {
	if len(ks.observers) == 0 {
		return
	}
	ks.scratchKey.set(k)
	for _, o := range ks.observers {
		o.Bytes(&ks.scratchKey, from, to)
	}
}

func (ks *Keyspace) notifyRenamed(from, to *Key) {
	if len(ks.observers) == 0 {
		return
	}
	was, is := from.clone(), to.clone()
	for _, o := range ks.observers {
		o.Renamed(&was, &is)
	}
}

// WillSet reports that an element of a large value will be added, changed or removed.
// h is the hash of its name, r its record, or 0.
func (ks *Keyspace) WillSet(of TableObject, h uint64, name []byte, r data.Ref) {
	if ks.observed && of.link().at != 0 {
		ks.reportElement(of, h, name, r)
	}
}

func (ks *Keyspace) reportElement(of TableObject, h uint64, name []byte, r data.Ref) {
	if j := ks.journal; j != nil && Object(of) != j.created {
		var val []byte
		if r != 0 {
			val = ks.Arena.Val(r)
		}
		j.addElement(of, name, val, r != 0)
	}
	if k := ks.keyForObservers(of); k != nil {
		part := ks.copyElement(name)
		for _, o := range ks.observers {
			o.Element(k, of, h, part)
		}
	}
}

// WillInsert reports that val will be inserted before element i of a large list, or at its end.
func (ks *Keyspace) WillInsert(of ListObject, i int, val []byte) {
	if !ks.observed || of.link().at == 0 {
		return
	}
	if j := ks.journal; j != nil && Object(of) != j.created {
		j.addInsert(ks, of, i)
	}
	if k := ks.keyForObservers(of); k != nil {
		part := ks.copyElement(val)
		for _, o := range ks.observers {
			o.Inserted(k, of, i, part)
		}
	}
}

// WillRemove reports that n elements of a large list will be removed, from element i on.
func (ks *Keyspace) WillRemove(of ListObject, i, n int) {
	if !ks.observed || of.link().at == 0 || n == 0 {
		return
	}
	if ks.journal != nil {
		kept := cloneElements(of, i, n)
		ks.AddUndo(func() {
			for at, val := range kept {
				of.InsertAt(ks, i+at, val)
			}
		})
	}
	if k := ks.keyForObservers(of); k != nil {
		for _, o := range ks.observers {
			o.Removed(k, of, i, n)
		}
	}
}

// WillReplace reports that element i of a large list will become val.
func (ks *Keyspace) WillReplace(of ListObject, i int, val []byte) {
	if !ks.observed || of.link().at == 0 {
		return
	}
	if ks.journal != nil {
		old := cloneElements(of, i, 1)[0]
		ks.AddUndo(func() { of.ReplaceAt(ks, i, old) })
	}
	if k := ks.keyForObservers(of); k != nil {
		part := ks.copyElement(val)
		for _, o := range ks.observers {
			o.Replaced(k, of, i, part)
		}
	}
}

// copies returns copies of n elements from element i on.
func cloneElements(of ListObject, i, n int) [][]byte {
	kept := make([][]byte, 0, n)
	of.Items(i, func(text []byte) bool {
		kept = append(kept, slices.Clone(text))
		return len(kept) < n
	})
	return kept
}
