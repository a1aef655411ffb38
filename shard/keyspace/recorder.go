package keyspace

import (
	"bytes"
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// Recorder encodes the changes to a keyspace as operations for an Import. Each call to Drain returns one batch of
// operations, called a change record. A copy that applies all change records is equal to the keyspace.
//
// The Recorder only notes which keys change, and reads their values when Drain is called. A key that a command changes
// ten times therefore appears in the change record once. For a large value, only the changed elements are included.
type Recorder struct {
	// MinPatchBytes, if not 0, is the minimum size in bytes at which a changed small collection is encoded as a patch.
	MinPatchBytes int

	writer
	oldValues []byte             // see keyChanges.before
	keys      map[touchedKey]int // indexes into touched; used only with more than maxUnindexedKeys keys
	touched   []keyChanges
	// filter has a bit for the hash of each key in touched, so that most new keys need no search.
	filter [filterBits / 64]uint64
	// lastObject, if not nil, is the large value that changed last, and lastChanges points to its element of touched.
	// They save comparing the name of its key, which can be very long, for each changed element.
	lastObject    Object
	lastChanges   *keyChanges
	sized         int // number of elements of touched that are included in pendingBytes
	pendingBytes  int // approximate size of the operations that the touched keys will produce
	stopObserving func()
	// mayBorrow lets write leave a large string in the keyspace, and borrowed is that string; see DrainBorrowing.
	mayBorrow bool
	borrowed  []byte
	// locked reports whether a running saga has locked k or, if k is nil, all keys. Such a saga's changes are written
	// when it ends; see writeKey. locked is nil if there are no sagas.
	locked func(k *Key) bool
	// postpone, if not nil, is called before a key is written. If it returns true, the key is not written now.
	postpone func(t *keyChanges, r data.Ref) bool
}

type touchedKey struct {
	db   uint8
	name string
}

// keyChanges describes the changes to one key since the last Drain.
type keyChanges struct {
	key       Key // owns the memory of its name
	fullValue bool
	expiry    bool
	ranges    byteRanges // the changed parts of a string or byte value
	resized   bool       // the value has been truncated or padded
	kept      int        // the shortest length that it has had, if resized is set
	before    span       // range of Recorder.oldValues that holds the old small collection, if it will be patched
	elements  nameQueue  // changed elements of a table
	edits     []byte     // encoded operations on a list, or splices
	object    Object     // the value to which elements or edits apply
	locked    bool       // the changes belong to a running saga
	written   bool       // writeKey has already written the changes
}

// isZeroed reports whether the key has been set to a new value that has only zeros outside of t.ranges.
func (t *keyChanges) isZeroed() bool { return t.fullValue && t.resized && t.kept == 0 }

// NewRecorder starts recording the changes to ks. The first Drain returns all of the keyspace's current data.
func NewRecorder(ks *Keyspace) *Recorder {
	r := NewDetachedRecorder(ks)
	if ks.patterns != nil {
		r.KeyPatterns(ks.patterns)
	}
	if ks.standbyPosition != "" {
		r.StandbyPosition(ks.standbyPosition)
	}
	if ks.definitions != nil {
		r.DefinitionsChange(nil, ks.definitions)
	}
	for db := range ks.dbs {
		for _, k := range ks.allKeys(db) {
			r.Key(&k)
		}
	}
	r.stopObserving = ks.Observe(r)
	return r
}

// NewDetachedRecorder returns a Recorder that is not registered as an observer of ks. The caller must forward the
// Observer calls to it.
func NewDetachedRecorder(ks *Keyspace) *Recorder {
	return &Recorder{writer: writer{ks: ks}, keys: map[touchedKey]int{}}
}

// SetKeyspace reassigns a detached Recorder to another keyspace. All of its changes must have been drained.
func (r *Recorder) SetKeyspace(ks *Keyspace) { r.ks = ks }

// Close stops recording.
func (r *Recorder) Close() { r.stopObserving() }

// These are the largest capacities at which Recorder.ops and keyChanges.edits are kept for reuse.
const (
	maxReusedOpsBytes  = 1 << 20
	maxReusedEditBytes = 2 << 10
)

// Drain returns the operations for all changes since the last call. The result is empty if there were none, and is
// valid until the next change.
func (r *Recorder) Drain() []byte {
	if len(r.touched) > 0 {
		r.writePending()
	}
	ops := r.ops
	r.ops = r.ops[:0]
	if cap(ops) > maxReusedOpsBytes {
		r.ops = nil
	}
	return ops
}

// DrainBorrowing is like Drain, but does not copy the value if the only change was to store a large string. The
// operations are the concatenation of ops and tail. tail is the keyspace's own memory, and is valid only while the
// caller has exclusive use of the keyspace and does not modify it.
func (r *Recorder) DrainBorrowing() (ops, tail []byte) {
	r.mayBorrow = len(r.touched) == 1
	ops = r.Drain()
	tail, r.borrowed, r.mayBorrow = r.borrowed, nil, false
	return ops, tail
}

// Discard makes the next Drain omit the changes that have been recorded so far.
func (r *Recorder) Discard() {
	for i := range r.touched {
		r.touched[i].written = true
	}
	r.writePending()
	r.ops = r.ops[:0]
}

// HasChanges reports whether anything has been recorded since the last Drain.
func (r *Recorder) HasChanges() bool { return len(r.touched) > 0 || len(r.ops) > 0 }

// EachTouched calls f for each key that the next Drain will include.
func (r *Recorder) EachTouched(f func(k *Key)) {
	for i := range r.touched {
		f(&r.touched[i].key)
	}
}

// writePending writes the operations for all touched keys. It skips keys with uncommitted changes from a running saga,
// unless that saga holds the lock on all keys.
func (r *Recorder) writePending() {
	r.lastObject = nil
	kept, includeLocked := 0, r.locked == nil || r.locked(nil)
	for i := range r.touched {
		switch t := &r.touched[i]; {
		case t.written:
		case t.locked && !includeLocked:
			r.touched[kept], *t = *t, r.touched[kept]
			kept++
		default:
			r.write(t)
		}
	}
	for i := kept; i < len(r.touched); i++ {
		t := &r.touched[i]
		name, elements, ranges, edits := t.key.Name, t.elements, t.ranges, t.edits
		if *t = (keyChanges{}); i < maxUnindexedKeys { // keep the buffers of the first entries for reuse
			elements.clear()
			t.key.Name, t.elements, t.ranges = name, elements, ranges.emptied()
			t.key.dropLongName()
			if cap(edits) <= maxReusedEditBytes {
				t.edits = edits[:0]
			}
		}
	}
	r.touched, r.sized, r.pendingBytes = r.touched[:kept], kept, 0
	if kept == 0 {
		clear(r.filter[:])
	}
	// Discarding the old values is safe. Only locked keys remain pending, and a Recorder that writes patches never has
	// locked keys.
	if r.oldValues = r.oldValues[:0]; cap(r.oldValues) > maxPackedScratchBytes {
		r.oldValues = nil
	}
	r.index(0)
}

// writeKey writes the key's pending changes immediately. If locked is true, it does so only if they were made by a
// saga; if locked is false, only if they were not.
func (r *Recorder) writeKey(k *Key, locked bool) {
	if t := r.find(k); t != nil && t.locked == locked {
		r.write(t)
		*t, r.lastObject = keyChanges{written: true}, nil
		delete(r.keys, touchedKey{k.DB, string(k.Name)})
	}
}

// maxUnindexedKeys is the number of keys up to which find uses a linear search. A batch of sagas typically touches
// about that many keys on one shard.
const maxUnindexedKeys = 64

// filterBits is the size of Recorder.filter.
const filterBits = 256

// partOverheadBytes is the estimated encoding overhead that each changed key or element adds to pendingBytes.
const partOverheadBytes = 64

// estimatePending returns the approximate number of bytes that writePending would write.
func (r *Recorder) estimatePending() int {
	for ; r.sized < len(r.touched); r.sized++ {
		t := &r.touched[r.sized]
		if t.written {
			continue
		}
		r.pendingBytes += partOverheadBytes + t.ranges.bytes()
		if ref := r.ks.lookup(&t.key); t.fullValue && !t.isZeroed() && ref != 0 {
			r.pendingBytes += int(r.ks.MemBytes(ref))
		}
	}
	return r.pendingBytes
}

// find returns the key's pending changes, or nil if it has none.
func (r *Recorder) find(k *Key) *keyChanges {
	if len(r.touched) > maxUnindexedKeys {
		if at, found := r.keys[touchedKey{k.DB, string(k.Name)}]; found {
			return &r.touched[at]
		}
		return nil
	}
	for i := range r.touched {
		t := &r.touched[i]
		if t.key.Hash == k.Hash && t.key.DB == k.DB && !t.written && bytes.Equal(t.key.Name, k.Name) {
			return t
		}
	}
	return nil
}

// index updates r.keys for r.touched[from:].
func (r *Recorder) index(from int) {
	if from <= maxUnindexedKeys {
		from = 0
		if len(r.keys) > 0 {
			clear(r.keys)
		}
	}
	if len(r.touched) <= maxUnindexedKeys {
		return
	}
	for i := from; i < len(r.touched); i++ {
		if t := &r.touched[i]; !t.written {
			r.keys[touchedKey{t.key.DB, string(t.key.Name)}] = i
		}
	}
}

func (r *Recorder) touch(k *Key) *keyChanges {
	r.lastObject = nil
	word, bit := &r.filter[k.Hash%filterBits/64], uint64(1)<<(k.Hash%64)
	if *word&bit != 0 {
		if t := r.find(k); t != nil {
			return t
		}
	}
	*word |= bit
	n := len(r.touched)
	if n < cap(r.touched) {
		r.touched = r.touched[:n+1]
	} else {
		r.touched = append(r.touched, keyChanges{})
	}
	t := &r.touched[n]
	t.key.copyFrom(k)
	t.locked = r.locked != nil && r.locked(k)
	r.index(n)
	return t
}

// Key implements Observer.
func (r *Recorder) Key(k *Key) {
	t := r.touch(k)
	t.fullValue, t.resized = true, false
}

// Packed implements Observer.
func (r *Recorder) Packed(k *Key, before []byte) {
	switch t := r.touch(k); {
	case t.fullValue, t.before.to > 0:
	case r.MinPatchBytes == 0 || len(before) < r.MinPatchBytes:
		t.fullValue = true
	default:
		t.before = span{len(r.oldValues), len(r.oldValues) + len(before)}
		r.oldValues = append(r.oldValues, before...)
	}
}

// Expiry implements Observer.
func (r *Recorder) Expiry(k *Key) { r.touch(k).expiry = true }

// Bytes implements Observer.
func (r *Recorder) Bytes(k *Key, from, to int) {
	t := r.touch(k)
	t.ranges.add(span{from, to})
	r.pendingBytes += partOverheadBytes
}

// Resized implements Observer.
func (r *Recorder) Resized(k *Key, kept int) {
	if t := r.touch(k); !t.resized || kept < t.kept {
		t.resized, t.kept = true, kept
	}
}

// Renamed implements Observer. While the backlog is on, every operation must stay within one slot, because an archive
// can be read with any division of the slots into shards.
func (r *Recorder) Renamed(from, to *Key) {
	if from.Slot != to.Slot && r.ks.Backlog.On() {
		r.Key(from)
		r.Key(to)
		return
	}
	r.writePending()
	start := len(r.ops)
	r.appendHeader(opRename, from)
	r.ops = rehearse(appendText(append(r.ops, to.DB), to.Name), start)
}

// objectChanges returns the pending changes to the key's large value, or nil if the whole value will be written.
func (r *Recorder) objectChanges(k *Key, obj Object) *keyChanges {
	if r.lastObject != obj {
		r.lastChanges = r.touch(k)
		r.lastObject = obj
	}
	t := r.lastChanges
	if t.fullValue = t.fullValue || t.before.to > 0 || t.object != nil && t.object != obj; t.fullValue {
		return nil
	}
	t.object = obj
	return t
}

// beginEdit returns the key's list operations, followed by the start of an operation on index i.
func (t *keyChanges) beginEdit(op byte, i int) []byte {
	return binary.AppendUvarint(append(t.edits, op), uint64(i))
}

// endEdit stores the result of beginEdit once the operation is complete, and returns the operation's length.
func (t *keyChanges) endEdit(edits []byte) int {
	n := len(edits) - len(t.edits)
	t.edits = edits
	return n
}

// Element implements Observer.
func (r *Recorder) Element(k *Key, obj TableObject, _ uint64, name []byte) {
	if t := r.objectChanges(k, obj); t != nil && t.elements.add(name) {
		r.pendingBytes += partOverheadBytes + len(name)
	}
}

// Inserted implements Observer.
func (r *Recorder) Inserted(k *Key, obj ListObject, i int, val []byte) {
	if t := r.objectChanges(k, obj); t != nil {
		r.pendingBytes += t.endEdit(appendText(t.beginEdit(opInsert, i), val))
	}
}

// Removed implements Observer.
func (r *Recorder) Removed(k *Key, obj ListObject, i, n int) {
	if t := r.objectChanges(k, obj); t != nil {
		r.pendingBytes += t.endEdit(binary.AppendUvarint(t.beginEdit(opRemove, i), uint64(n)))
	}
}

// Replaced implements Observer.
func (r *Recorder) Replaced(k *Key, obj ListObject, i int, val []byte) {
	if t := r.objectChanges(k, obj); t != nil {
		r.pendingBytes += t.endEdit(appendText(t.beginEdit(opReplace, i), val))
	}
}

// Flushed implements Observer.
func (r *Recorder) Flushed(db int) {
	mapping := identityMapping
	mapping[db] = emptyDB
	r.remapDatabases(mapping)
}

// Swapped implements Observer.
func (r *Recorder) Swapped(a, b int) {
	mapping := identityMapping
	mapping[a], mapping[b] = mapping[b], mapping[a]
	r.remapDatabases(mapping)
}

// identityMapping is the argument of an opDatabases that changes nothing.
var identityMapping = func() (all [Databases]byte) {
	for i := range all {
		all[i] = byte(i)
	}
	return all
}()

func (r *Recorder) remapDatabases(mapping [Databases]byte) {
	r.writePending()
	r.ops = append(append(r.ops, opDatabases), mapping[:]...)
}

// write writes the operations that bring a key in the copy up to date.
func (r *Recorder) write(t *keyChanges) {
	ks := r.ks
	ref := ks.lookup(&t.key)
	switch {
	case ref == 0:
		r.appendHeader(opDelete, &t.key)
	case r.postpone != nil && r.postpone(t, ref):
	case t.isZeroed() && ks.IsByteValue(ref):
		r.putSparse(&t.key, ref, t.ranges.merged())
	case t.fullValue && (ks.IsByteValue(ref) || ks.mayBePadded(ref)):
		r.putSparse(&t.key, ref, byteRanges{{0, MaxByteValue}})
	case t.fullValue, t.object != nil && ks.Object(ref) != t.object, len(t.ranges) > 0 && ks.IsInt(ref),
		t.before.to > 0 && !ks.IsPacked(ref):
		if val := ks.Arena.Val(ref); r.mayBorrow && len(val) >= largeStringBytes && ks.Kind(ref) == String {
			r.appendHeader(opPut, &t.key)
			r.ops, r.borrowed = appendTextLength(ks.appendAttributes(r.ops, ref), len(val)), val
		} else {
			r.put(&t.key, ref)
		}
	case t.before.to > 0:
		r.appendHeader(opPatch, &t.key)
		r.ops = appendPatch(ks.appendAttributes(r.ops, ref), r.oldValues[t.before.from:t.before.to], ks.Arena.Val(ref))
	case t.object == nil && len(t.ranges) == 0 && !t.resized:
		r.appendHeader(opExpire, &t.key)
		r.ops = binary.AppendUvarint(r.ops, uint64(ks.Arena.Expiry(ref)))
	default:
		r.writeParts(t, ref)
	}
}

// mayBePadded reports whether record r holds a large string that may mostly consist of zeros.
func (ks *Keyspace) mayBePadded(r data.Ref) bool {
	return ks.Arena.Tag(r) == tag(String, Edited) && len(ks.Arena.Val(r)) >= largeStringBytes
}

// writeParts writes the changed elements of a large value, or the changed byte ranges of any other value.
func (r *Recorder) writeParts(t *keyChanges, ref data.Ref) {
	ks := r.ks
	r.open(&t.key, ref, 0)
	switch o := t.object.(type) {
	case ListObject:
		r.ops = bulk.Append(r.ops, t.edits)
	case OrderedObject:
		r.writeOrderedParts(t, o)
	case TableObject:
		for t.elements.len() > 0 {
			name := t.elements.pop()
			if e := o.Table().Find(ks.Arena, ks.hash(name), name); e != 0 {
				r.tableElement(e)
			} else {
				r.ops = appendText(append(r.ops, opDrop), name)
			}
		}
	default:
		if n := ks.Arena.Reserved(ref); n > 0 {
			r.ops = binary.AppendUvarint(append(r.ops, opReserve), uint64(min(n, maxText)))
		}
		val := ks.Arena.Val(ref)
		if t.resized {
			if ks.IsByteValue(ref) { // Only replacing a string makes it shorter.
				r.resize(t.kept)
			}
			r.resize(len(val))
		}
		for _, s := range t.ranges.merged() {
			from := min(s.from, len(val))
			r.ops = AppendBytes(r.ops, from, val[from:min(s.to, len(val))])
		}
	}
}
