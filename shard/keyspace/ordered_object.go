package keyspace

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// NamedObject is a large value that consists of named parts. It is either a TableObject or an OrderedObject.
type NamedObject interface {
	Object
	// Put sets the value of a part. It returns false if the name or value is invalid for this object.
	Put(name, val []byte) bool
	Drop(name []byte)
}

// OrderedObject is a large value that consists of parts sorted by name. For example, the parts of a stream are its
// metadata, entries, groups, consumers and pending entries. Len returns the number of parts and is never 0.
type OrderedObject interface {
	NamedObject
	// Part returns the value of a part, which is valid until the next call. ok is false if there is no such part.
	Part(name []byte) (val []byte, ok bool)
	// Parts calls f for each part whose name is not less than from, in order, until f returns false. The arguments of f
	// are valid only during the call.
	Parts(from []byte, f func(name, val []byte) bool)
}

// WillSetPart reports that a part of a value is about to be added, changed or removed.
func (ks *Keyspace) WillSetPart(obj OrderedObject, name []byte) {
	if !ks.observed || obj.link().ref == 0 {
		return
	}
	if j := ks.journal; j != nil && Object(obj) != j.created {
		val, existed := obj.Part(name)
		j.addElement(obj, name, val, 0, existed)
	}
	k := ks.keyForObservers(obj)
	if k == nil {
		return
	}
	nameCopy := ks.copyElement(name)
	for _, o := range ks.observers {
		o.Part(k, obj, nameCopy)
	}
}

// Part implements Observer.
func (r *Recorder) Part(k *Key, obj OrderedObject, name []byte) {
	if t := r.objectChanges(k, obj); t != nil && t.elements.add(name) {
		r.pendingBytes += partOverheadBytes + len(name)
	}
}

// Part implements Observer.
func (s scanObserver) Part(k *Key, obj OrderedObject, name []byte) {
	if s.mustRecord(k) && (!s.inValue(k) || bytes.Compare(name, s.value.next) < 0) {
		s.changes.Part(k, obj, name)
	}
}

// writeOrderedParts writes the changed parts of an OrderedObject.
func (r *Recorder) writeOrderedParts(t *keyChanges, o OrderedObject) {
	r.ops = bulk.Append(r.ops, t.edits)
	for t.elements.len() > 0 {
		name := t.elements.pop()
		if val, found := o.Part(name); found {
			r.element(name, val)
		} else {
			r.ops = appendText(append(r.ops, opDrop), name)
		}
	}
}

// readParts copies the next parts of o until the operation buffer is at least end bytes long, and reports whether more
// parts remain. It always copies at least one part, because the key's name alone may fill the buffer.
func (s *SnapshotScan) readParts(o OrderedObject, end int) (hasMore bool) {
	vc, from := s.value, len(s.changes.ops)
	o.Parts(vc.next, func(name, val []byte) bool {
		if len(s.changes.ops) >= end && len(s.changes.ops) > from {
			vc.next, hasMore = append(vc.next[:0], name...), true
			return false
		}
		s.changes.element(name, val)
		return true
	})
	return hasMore
}

// appendParts appends all parts of a value.
func appendParts(dst []byte, o OrderedObject) []byte {
	o.Parts(nil, func(name, val []byte) bool {
		dst = appendText(appendText(dst, name), val)
		return true
	})
	return dst
}

func sameParts(a, b OrderedObject) (same bool) {
	if same = a.Len() == b.Len(); !same {
		return false
	}
	a.Parts(nil, func(name, val []byte) bool {
		copied, found := b.Part(name)
		same = found && bytes.Equal(val, copied)
		return same
	})
	return same
}
