package keyspace

import (
	"bytes"
	"encoding/binary"
)

// SplicedObject is an OrderedObject whose parts are so long that their changes are journaled and logged as splices.
type SplicedObject interface {
	OrderedObject
	// Splice changes an existing part. It returns false if the range or the result is invalid.
	Splice(name []byte, s Splice) bool
}

// Splice replaces the bytes [From, To) of a part with Text.
type Splice struct {
	From, To int
	Text     []byte
}

// WillSplicePart is like WillSetPart for an existing part in which the bytes removed, which start at the given offset,
// are about to be replaced with text.
func (ks *Keyspace) WillSplicePart(obj SplicedObject, name []byte, offset int, removed, text []byte) {
	if !ks.observed || obj.link().ref == 0 {
		return
	}
	if j := ks.journal; j != nil && Object(obj) != j.created {
		j.add(undoEntry{
			kind: undoSplice, clock: uint32(len(j.elements)), expiry: int64(offset), hash: uint64(offset + len(text)),
		}, name, removed)
		j.elements = append(j.elements, obj)
	}
	k := ks.keyForObservers(obj)
	for _, o := range ks.observers {
		o.Spliced(k, obj, name, Splice{offset, offset + len(removed), text})
	}
}

// restoreSplice undoes a splice by putting back the bytes that WillSplicePart saved in u.
func (j *Journal) restoreSplice(u *undoEntry) {
	name, removed := j.nameAndValue(u)
	if !j.elements[u.clock].(SplicedObject).Splice(name, Splice{int(u.expiry), int(u.hash), removed}) {
		panic("keyspace: cannot undo a splice")
	}
}

// Spliced implements Observer. Splices are written before whole parts, so a part that is going to be written whole
// must get no further splice.
func (r *Recorder) Spliced(k *Key, obj OrderedObject, name []byte, s Splice) {
	if t := r.objectChanges(k, obj); t != nil && !t.elements.has(name) {
		edits := binary.AppendUvarint(appendText(append(t.edits, opSplice), name), uint64(s.From))
		r.pendingBytes += t.endEdit(appendText(binary.AppendUvarint(edits, uint64(s.To-s.From)), s.Text))
	}
}

// Spliced implements Observer.
func (s scanObserver) Spliced(k *Key, obj OrderedObject, name []byte, splice Splice) {
	if s.mustRecord(k) && (!s.inValue(k) || bytes.Compare(name, s.value.next) < 0) {
		s.changes.Spliced(k, obj, name, splice)
	}
}

// splice applies an opSplice to the named part of the open value.
func (imp *Import) splice(name []byte) bool {
	from, n, text := imp.in.index(maxText), imp.in.index(maxText), imp.in.byteString()
	obj, ok := imp.current.table.(SplicedObject)
	return ok && !imp.in.failed && obj.Splice(name, Splice{from, from + n, text})
}
