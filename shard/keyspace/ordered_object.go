package keyspace

import "bytes"

// NamedObject is a large value that consists of named parts. It is either a TableObject or an OrderedObject.
type NamedObject interface {
	Object
	// Put sets the value of a part. It returns false if the name or value is invalid for this object.
	Put(name, val []byte) bool
	Drop(name []byte)
}

// OrderedObject is a large value, such as a stream, whose parts are sorted by name. Len counts parts and is never 0.
type OrderedObject interface {
	NamedObject
	// Part returns the value of a part, which is valid until the next call. ok is false if there is no such part.
	Part(name []byte) (val []byte, ok bool)
	// Parts calls f for each part whose name is not less than from, in order, until f returns false. The arguments of f
	// are valid only during the call.
	Parts(from []byte, f func(name, val []byte) bool)
}

// WillSetPart reports that a part of a value is about to be added, changed or removed.
func (ks *Keyspace) WillSetPart(of OrderedObject, name []byte) {
	if !ks.observed || of.link().at == 0 {
		return
	}
	if j := ks.journal; j != nil && Object(of) != j.created {
		val, was := of.Part(name)
		j.addElement(of, name, val, was)
	}
	k := ks.keyForObservers(of)
	if k == nil {
		return
	}
	own := bytes.Clone(name)
	for _, o := range ks.observers {
		o.Part(k, of, own)
	}
}

// Part implements Observer.
func (r *Recorder) Part(k *Key, of OrderedObject, name []byte) {
	if t := r.objectChanges(k, of); t != nil && t.elements.add(name) {
		r.pendingBytes += partOverheadBytes + len(name)
	}
}

// Part implements Observer.
func (w scanObserver) Part(k *Key, of OrderedObject, name []byte) {
	if w.mustRecord(k) && (!w.inValue(k) || bytes.Compare(name, w.value.next) < 0) {
		w.changes.Part(k, of, name)
	}
}

// writeOrderedParts writes the changed parts of an OrderedObject.
func (r *Recorder) writeOrderedParts(t *keyChanges, o OrderedObject) {
	for t.elements.len() > 0 {
		name := t.elements.pop()
		if val, there := o.Part(name); there {
			r.element(name, val)
		} else {
			r.ops = appendText(append(r.ops, opDrop), name)
		}
	}
}

// readParts copies the next parts of a value until the operation buffer reaches the length end, and reports whether
// more parts remain. It always copies at least one part, because the key's name alone may fill the buffer.
func (w *SnapshotScan) readParts(o OrderedObject, end int) (more bool) {
	in, from := w.value, len(w.changes.ops)
	o.Parts(in.next, func(name, val []byte) bool {
		if len(w.changes.ops) >= end && len(w.changes.ops) > from {
			in.next, more = append(in.next[:0], name...), true
			return false
		}
		w.changes.element(name, val)
		return true
	})
	return more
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
		copied, there := b.Part(name)
		same = there && bytes.Equal(val, copied)
		return same
	})
	return same
}
