package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
)

// The methods in this file modify keys. Callers pass the record that Find or Peek returned, or 0 if the key does not
// exist.

// PutString sets the key to a string of n bytes, which the caller must immediately write into the returned slice.
// encoding is Raw or Edited. r is the key's current record. expiry replaces the key's expiry; 0 means none.
func (ks *Keyspace) PutString(k *Key, r data.Ref, encoding byte, n int, expiry int64) []byte {
	return ks.Arena.Val(ks.put(k, r, tag(String, encoding), n, cellOf(String, n), expiry))
}

// PutInt is like PutString for an integer-encoded string.
func (ks *Keyspace) PutInt(k *Key, r data.Ref, n, expiry int64) {
	r = ks.put(k, r, tag(String, Int), intBytes, cellOf(String, num.IntLen(n)), expiry)
	binary.LittleEndian.PutUint64(ks.Arena.Val(r), uint64(n))
}

// ReplaceInt sets the integer-encoded string in record r to n. r is invalid afterwards.
func (ks *Keyspace) ReplaceInt(k *Key, r data.Ref, n int64) {
	val := ks.EditString(k, r, 0, intBytes)
	ks.recount(k.DB, contentCell(tag(String, Int), val), cellOf(String, num.IntLen(n)))
	binary.LittleEndian.PutUint64(val, uint64(n))
}

// put replaces the key's record r with one that has space for n bytes and is counted in the given cell.
func (ks *Keyspace) put(k *Key, r data.Ref, t byte, n int, cell sizeCell, expiry int64) data.Ref {
	if ks.observed {
		ks.willChange(k, r)
	}
	if r == 0 {
		ks.notifyNew(k)
		return ks.insert(k, t, n, cell, expiry)
	}
	ks.recount(k.DB, ks.countedCell(r), cell)
	if ks.isLinked(r) {
		ks.dispose(ks.detachObject(r))
	}
	if ks.HasExpiringFields(r) {
		ks.unindexFields(k, r)
	}
	if oldExpiry := ks.Arena.Expiry(r); oldExpiry != expiry {
		r = ks.changeExpiry(k, r, oldExpiry, expiry)
	}
	ks.Arena.SetTag(r, t)
	newRef := ks.Arena.Resize(r, n)
	ks.updateRef(k, r, newRef, expiry != 0)
	return newRef
}

func (ks *Keyspace) notifyNew(k *Key) {
	if ks.OnNewOrMiss != nil {
		ks.OnNewOrMiss(k, false)
	}
}

// AdoptString sets the key to the string val without copying it, by taking ownership of the extent that holds val. If
// val is not in an extent that is available for adoption, AdoptString does nothing and returns false; see data.Offered.
func (ks *Keyspace) AdoptString(k *Key, r data.Ref, val []byte, expiry int64) bool {
	if !data.Offered(val) {
		return false
	}
	r = ks.put(k, r, tag(String, Raw), 0, cellOf(String, len(val)), expiry)
	ks.updateRef(k, r, ks.Arena.SetVal(r, val), expiry != 0)
	return true
}

// EditString returns the string in record r so that the caller can modify the bytes [from, to) in place. A shorter
// string is first padded with zeros to length to. The encoding becomes Edited. r is invalid afterwards. An
// integer-encoded string must be changed with ReplaceInt instead.
func (ks *Keyspace) EditString(k *Key, r data.Ref, from, to int) []byte {
	val := ks.Arena.Val(r)
	if ks.observed {
		if ks.journal != nil {
			ks.journalBytes(k, r, val[min(from, len(val)):min(to, len(val))], from)
		}
		if from > len(val) {
			ks.notifyResized(k, len(val))
		}
		ks.notifyBytes(k, from, to)
	}
	if !ks.IsInt(r) {
		ks.Arena.SetTag(r, tag(String, Edited))
	}
	if to <= len(val) && !ks.Arena.Shared(r) {
		return val
	}
	oldLen := len(val)
	to = max(to, oldLen)
	val = ks.resizeString(k, r, to)
	data.ClearValue(val[oldLen:])
	return val
}

// resizeString changes the length of the string in record r.
func (ks *Keyspace) resizeString(k *Key, r data.Ref, n int) []byte {
	ks.recount(k.DB, ks.countedCell(r), cellOf(String, n))
	volatile := ks.Arena.Expiry(r) != 0
	newRef := ks.Arena.Resize(r, n)
	ks.updateRef(k, r, newRef, volatile)
	return ks.Arena.Val(newRef)
}

// PutObject sets the value of the key, whose current record is r, to o. It returns the new record.
func (ks *Keyspace) PutObject(k *Key, r data.Ref, o Object, expiry int64) data.Ref {
	if r != 0 {
		ks.Remove(k, r)
	} else {
		ks.notifyNew(k)
	}
	if ks.observed {
		ks.willChange(k, 0)
	}
	if ks.journal != nil {
		ks.journal.created = o
	}
	newRef := ks.insert(k, tag(o.Kind(), linked), objectNumberBytes, cellOf(o.Kind(), o.Len()), expiry)
	binary.LittleEndian.PutUint32(ks.Arena.Val(newRef), ks.addObject(o, newRef))
	if o.Kind() == Hash {
		ks.IndexFields(k, newRef)
	} else if labeled, ok := o.(LabeledObject); ok {
		ks.indexLabels(k, labeled.labeledLink())
	}
	return newRef
}

// Remove deletes the key, whose record is r.
func (ks *Keyspace) Remove(k *Key, r data.Ref) {
	if ks.observed {
		ks.willChange(k, r)
	}
	cell := ks.countedCell(r)
	if ks.isLinked(r) {
		ks.dispose(ks.detachObject(r))
	}
	ks.drop(k, r, cell)
}

// Move moves src's value and expiry to dst. r is src's record. dst must not exist, and may be in another database or
// slot of this shard. Objects and large strings are not copied.
func (ks *Keyspace) Move(src *Key, r data.Ref, dst *Key) {
	if ks.journal != nil {
		oldKey, newKey := src.clone(), dst.clone()
		ks.journal.savedBytes += len(src.Name) + len(dst.Name)
		ks.AddUndo(func() { ks.Move(&newKey, ks.lookup(&newKey), &oldKey) })
	}
	ks.notifyRenamed(src, dst)
	ks.notifyNew(dst)
	var moved data.Ref
	cell := ks.countedCell(r)
	if v, ok := ks.shareString(r); ok {
		moved = ks.insertShared(dst, ks.Arena.Tag(r), v, ks.Arena.Expiry(r))
		v.Release()
	} else {
		val := ks.Arena.Val(r)
		moved = ks.insert(dst, ks.Arena.Tag(r), len(val), cell, ks.Arena.Expiry(r))
		copy(ks.Arena.Val(moved), val)
	}
	ks.Arena.SetClock(moved, ks.Arena.Clock(r))
	ks.relink(moved)
	if labeled, ok := ks.Object(moved).(LabeledObject); ok {
		ks.indexLabels(dst, labeled.labeledLink())
	}
	ks.drop(src, r, cell)
}

// relink points the Link of the large value in record r, if any, back at r.
func (ks *Keyspace) relink(r data.Ref) {
	if o := ks.Object(r); o != nil {
		o.link().ref, ks.cachedObject = r, nil
	}
}

// SetExpiry sets the key's expiry in Unix milliseconds, or removes it if expiry is 0. r is invalid afterwards.
func (ks *Keyspace) SetExpiry(k *Key, r data.Ref, expiry int64) {
	oldExpiry := ks.Arena.Expiry(r)
	if oldExpiry == expiry {
		return
	}
	if ks.journal != nil {
		key := k.clone()
		ks.journal.savedBytes += len(k.Name)
		ks.AddUndo(func() { ks.SetExpiry(&key, ks.lookup(&key), oldExpiry) })
	}
	ks.notify(Observer.Expiry, k)
	ks.changeExpiry(k, r, oldExpiry, expiry)
}

func (ks *Keyspace) changeExpiry(k *Key, r data.Ref, oldExpiry, expiry int64) data.Ref {
	d := &ks.dbs[k.DB]
	if oldExpiry != 0 && expiry == 0 {
		d.volatile.remove(ks, k, r)
	}
	newRef := ks.Arena.SetExpiry(r, expiry)
	ks.updateRef(k, r, newRef, oldExpiry != 0 && expiry != 0)
	if oldExpiry == 0 {
		d.volatile.insert(ks, k, newRef)
	}
	ks.relink(newRef)
	return newRef
}

// lookup returns the key's record even if the key has expired, or 0 if there is none.
func (ks *Keyspace) lookup(k *Key) data.Ref {
	if ks.dbs[k.DB].keys == 0 {
		return 0
	}
	return ks.dbs[k.DB].table(ks, k).Find(ks.Arena, k.Hash, k.Name)
}

func (k *Key) clone() (c Key) {
	c.copyFrom(k)
	return c
}

// maxReusedNameBytes is the largest name buffer that is kept for reuse.
const maxReusedNameBytes = 1 << 10

// dropLongName frees the name buffer of an unused key if it is too large to keep.
func (k *Key) dropLongName() {
	if cap(k.Name) > maxReusedNameBytes {
		k.Name = nil
	}
}

// copyFrom makes k a copy of src, reusing k's name buffer.
func (k *Key) copyFrom(src *Key) {
	k.dropLongName()
	k.Name, k.Hash, k.Slot, k.DB = append(k.Name[:0], src.Name...), src.Hash, src.Slot, src.DB
}
