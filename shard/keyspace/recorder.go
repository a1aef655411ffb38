package keyspace

import (
	"bytes"
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// Recorder records the changes of a keyspace, as operations for an Import. A copy that is given all
// records is equal to the keyspace. The Recorder notes which keys change, and reads their values when
// Cut makes a record: so a key that a command changes ten times is in its record once. Of a large
// value it records only the parts that have changed.
type Recorder struct {
	// PatchFrom, if not 0, is from how many bytes on a small collection that changes is written as a patch.
	PatchFrom int

	writer
	befores []byte             // see touched.before
	keys    map[touchedKey]int // index in touched, if there are more than fewTouched
	touched []touched
	weighed int // how many of touched are counted in due
	due     int // about how many bytes of operations they will be
	end     func()
	// held tells whether a running saga holds the key, or, with nil, all keys. Its changes are written
	// when it ends, see free. held itself is nil if there are no sagas.
	held func(k *Key) bool
	// postpone, if not nil, is called before a key is written, and returns true if the key is not to be
	// written now.
	postpone func(t *touched, r data.Ref) bool
}

type touchedKey struct {
	db   uint8
	name string
}

// touched describes the changes of a key since the last record.
type touched struct {
	key      Key // owns its name
	whole    bool
	expiry   bool
	from, to int      // bytes of a string have changed, if to > 0
	before   stretch  // of Recorder.befores: the small collection as it was, if it is to be patched
	elements names    // of a table
	edits    [][]byte // operations on a list
	of       Object   // the value of elements or edits
	held     bool     // the change is a running saga's
	written  bool     // free has written it
}

// NewRecorder begins to record the changes of ks. The first record has all of its present data.
func NewRecorder(ks *Keyspace) *Recorder {
	r := NewNotes(ks)
	for db := range ks.dbs {
		for _, k := range ks.names(db) {
			r.Key(&k)
		}
	}
	r.end = ks.Observe(r)
	return r
}

// NewNotes returns a Recorder that does not observe ks: its owner calls its methods of Observer.
func NewNotes(ks *Keyspace) *Recorder {
	return &Recorder{writer: writer{ks: ks}, keys: map[touchedKey]int{}}
}

// Reuse makes a Recorder of NewNotes, all of whose changes were cut, one for another keyspace.
func (r *Recorder) SetKeyspace(ks *Keyspace) { r.ks = ks }

// Close ends the recording.
func (r *Recorder) Close() { r.end() }

// keptOps is how much memory for operations is kept, in bytes.
const keptOps = 1 << 20

// Cut returns the operations for all changes since the last call, nil if there are none. They are valid
// until the next change.
func (r *Recorder) Cut() []byte {
	if len(r.touched) > 0 {
		r.settle()
	}
	ops := r.ops
	if r.ops = r.ops[:0]; cap(ops) > keptOps {
		r.ops = nil
	}
	return ops
}

// Touched calls f with the keys that the next record will have.
func (r *Recorder) Touched(f func(k *Key)) {
	for i := range r.touched {
		f(&r.touched[i].key)
	}
}

// settle writes the operations for touched keys. It leaves out those of a running saga, unless that
// holds all keys.
func (r *Recorder) settle() {
	kept, all := 0, r.held == nil || r.held(nil)
	for i := range r.touched {
		switch t := &r.touched[i]; {
		case t.written:
		case t.held && !all:
			r.touched[kept], *t = *t, r.touched[kept]
			kept++
		default:
			r.write(t)
		}
	}
	for i := kept; i < len(r.touched); i++ {
		t := &r.touched[i]
		name, elements := t.key.Name, t.elements
		if *t = (touched{}); i < fewTouched { // whose memory is used again
			elements.clear()
			t.key.Name, t.elements = name, elements
		}
	}
	r.touched, r.weighed, r.due = r.touched[:kept], kept, 0
	if r.befores = r.befores[:0]; cap(r.befores) > maxSpare { // no key is held where there are patches
		r.befores = nil
	}
	r.index(0)
}

// free writes the key's changes now: with held those of a running saga, else those of others.
func (r *Recorder) free(k *Key, held bool) {
	if t := r.find(k); t != nil && t.held == held {
		r.write(t)
		*t = touched{written: true}
		delete(r.keys, touchedKey{k.DB, string(k.Name)})
	}
}

// fewTouched is up to how many keys find needs no map: as many as a group of sagas usually has on a shard.
const fewTouched = 64

// partDue is what a part of a value adds to due, besides its bytes.
const partDue = 64

// weigh returns about how many bytes settle would write.
func (r *Recorder) weigh() int {
	for ; r.weighed < len(r.touched); r.weighed++ {
		t := &r.touched[r.weighed]
		if t.written {
			continue
		}
		r.due += partDue + t.to - t.from
		if at := r.ks.record(&t.key); t.whole && at != 0 {
			r.due += int(r.ks.MemBytes(at))
		}
	}
	return r.due
}

// find returns the changes of the key, nil if there are none.
func (r *Recorder) find(k *Key) *touched {
	if len(r.touched) > fewTouched {
		if at, there := r.keys[touchedKey{k.DB, string(k.Name)}]; there {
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

// index updates keys for touched[from:].
func (r *Recorder) index(from int) {
	if from <= fewTouched {
		from = 0
		if len(r.keys) > 0 {
			clear(r.keys)
		}
	}
	if len(r.touched) <= fewTouched {
		return
	}
	for i := from; i < len(r.touched); i++ {
		if t := &r.touched[i]; !t.written {
			r.keys[touchedKey{t.key.DB, string(t.key.Name)}] = i
		}
	}
}

func (r *Recorder) touch(k *Key) *touched {
	if t := r.find(k); t != nil {
		return t
	}
	n := len(r.touched)
	if n < cap(r.touched) {
		r.touched = r.touched[:n+1]
	} else {
		r.touched = append(r.touched, touched{})
	}
	t := &r.touched[n]
	t.key.set(k)
	t.held = r.held != nil && r.held(k)
	r.index(n)
	return t
}

// Key implements Observer.
func (r *Recorder) Key(k *Key) { r.touch(k).whole = true }

// Packed implements Observer.
func (r *Recorder) Packed(k *Key, before []byte) {
	switch t := r.touch(k); {
	case t.whole, t.before.to > 0:
	case r.PatchFrom == 0 || len(before) < r.PatchFrom:
		t.whole = true
	default:
		t.before = stretch{len(r.befores), len(r.befores) + len(before)}
		r.befores = append(r.befores, before...)
	}
}

// Expiry implements Observer.
func (r *Recorder) Expiry(k *Key) { r.touch(k).expiry = true }

// Bytes implements Observer.
func (r *Recorder) Bytes(k *Key, from, to int) {
	t := r.touch(k)
	if t.to == 0 {
		t.from = from
	}
	t.from, t.to = min(t.from, from), max(t.to, to)
}

// Renamed implements Observer.
func (r *Recorder) Renamed(from, to *Key) {
	r.settle()
	r.head(opRename, from)
	r.ops = appendText(append(r.ops, to.DB), to.Name)
}

// part returns the changes of the key's large value, nil if it will be written as a whole.
func (r *Recorder) part(k *Key, of Object) *touched {
	t := r.touch(k)
	if t.whole = t.whole || t.before.to > 0 || t.of != nil && t.of != of; t.whole {
		return nil
	}
	t.of = of
	return t
}

// edit adds an operation on a list, and returns its length.
func (t *touched) edit(op []byte) int {
	t.edits = append(t.edits, op)
	return len(op)
}

// Element implements Observer.
func (r *Recorder) Element(k *Key, of Tabled, _ uint64, name []byte) {
	if t := r.part(k, of); t != nil && t.elements.add(name) {
		r.due += partDue + len(name)
	}
}

// Inserted implements Observer.
func (r *Recorder) Inserted(k *Key, of Sequenced, i int, val []byte) {
	if t := r.part(k, of); t != nil {
		r.due += t.edit(appendText(binary.AppendUvarint([]byte{opInsert}, uint64(i)), val))
	}
}

// Removed implements Observer.
func (r *Recorder) Removed(k *Key, of Sequenced, i, n int) {
	if t := r.part(k, of); t != nil {
		r.due += t.edit(binary.AppendUvarint(binary.AppendUvarint([]byte{opRemove}, uint64(i)), uint64(n)))
	}
}

// Replaced implements Observer.
func (r *Recorder) Replaced(k *Key, of Sequenced, i int, val []byte) {
	if t := r.part(k, of); t != nil {
		r.due += t.edit(appendText(binary.AppendUvarint([]byte{opReplace}, uint64(i)), val))
	}
}

// Flushed implements Observer.
func (r *Recorder) Flushed(db int) {
	at := identity
	at[db] = nowhere
	r.databases(at)
}

// Swapped implements Observer.
func (r *Recorder) Swapped(a, b int) {
	at := identity
	at[a], at[b] = at[b], at[a]
	r.databases(at)
}

// identity is opDatabases without a change.
var identity = func() (all [Databases]byte) {
	for i := range all {
		all[i] = byte(i)
	}
	return all
}()

func (r *Recorder) databases(at [Databases]byte) {
	r.settle()
	r.ops = append(append(r.ops, opDatabases), at[:]...)
}

// write writes the operations that bring a key of the copy to its present value.
func (r *Recorder) write(t *touched) {
	ks := r.ks
	at := ks.record(&t.key)
	switch {
	case at == 0:
		r.head(opDelete, &t.key)
	case r.postpone != nil && r.postpone(t, at):
	case t.whole, t.of != nil && ks.Object(at) != t.of, t.to > 0 && ks.IsInt(at), t.before.to > 0 && !ks.IsPacked(at):
		r.put(&t.key, at)
	case t.before.to > 0:
		r.head(opPatch, &t.key)
		r.ops = appendPatch(ks.appendAttributes(r.ops, at), r.befores[t.before.from:t.before.to], ks.Arena.Val(at))
	case t.of == nil && t.to == 0:
		r.head(opExpire, &t.key)
		r.ops = binary.AppendUvarint(r.ops, uint64(ks.Arena.Expiry(at)))
	default:
		r.writeParts(t, at)
	}
}

// writeParts writes the changed parts of a large value or a string.
func (r *Recorder) writeParts(t *touched, at data.Ref) {
	ks := r.ks
	r.open(&t.key, at, 0)
	switch o := t.of.(type) {
	case Sequenced:
		for _, op := range t.edits {
			r.ops = append(r.ops, op...)
		}
	case Parted:
		r.writeOrderedParts(t, o)
	case Tabled:
		for t.elements.len() > 0 {
			name := t.elements.pop()
			if e := o.Table().Find(ks.Arena, ks.hash(name), name); e != 0 {
				r.element(name, ks.Arena.Val(e))
			} else {
				r.ops = appendText(append(r.ops, opDrop), name)
			}
		}
	default:
		val := ks.Arena.Val(at)
		r.ops = binary.AppendUvarint(append(r.ops, opBytes), uint64(t.from))
		r.ops = appendText(r.ops, val[min(t.from, len(val)):min(t.to, len(val))])
	}
}
