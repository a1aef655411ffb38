package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// This file encodes keys and values for operations and images.

// writer encodes operations.
type writer struct {
	ks  *Keyspace
	ops []byte
}

func (w *writer) appendHeader(op byte, k *Key) {
	w.ops = appendText(append(w.ops, op, k.DB), k.Name)
}

// put writes an opPut with the key's whole value.
func (w *writer) put(k *Key, ref data.Ref) {
	w.appendHeader(opPut, k)
	w.ops = w.ks.appendValue(w.ops, ref)
}

// open writes an opOpen. fresh is 1 to start a new value and 0 to keep the existing one.
func (w *writer) open(k *Key, ref data.Ref, fresh byte) {
	w.appendHeader(opOpen, k)
	w.ops = append(w.ks.appendAttributes(w.ops, ref), fresh)
	if l, ok := w.ks.Object(ref).(ListObject); ok {
		w.ops = binary.AppendUvarint(w.ops, uint64(uint32(l.Fill())))
	}
}

func (w *writer) element(name, val []byte) {
	w.ops = appendText(appendText(append(w.ops, opElement), name), val)
}

// tableElement writes the element in record r of a table.
func (w *writer) tableElement(r data.Ref) {
	a := w.ks.Arena
	w.ops = AppendField(w.ops, a.Key(r), a.Val(r), a.Expiry(r))
}

// appendValue appends the attributes and the value of record r.
func (ks *Keyspace) appendValue(dst []byte, r data.Ref) []byte {
	return ks.appendContent(ks.appendAttributes(dst, r), r)
}

// appendContent appends the value without its attributes.
func (ks *Keyspace) appendContent(dst []byte, r data.Ref) []byte {
	if o := ks.Object(r); o != nil {
		return appendElements(ks.Arena, dst, o)
	}
	return appendText(dst, ks.Arena.Val(r))
}

// appendElements appends the elements of a large collection.
func appendElements(arena *data.Arena, dst []byte, o Object) []byte {
	if l, ok := o.(ListObject); ok {
		dst = binary.AppendUvarint(dst, uint64(uint32(l.Fill())))
		dst = binary.AppendUvarint(dst, uint64(l.Len()))
		l.Items(0, func(text []byte) bool {
			dst = appendText(dst, text)
			return true
		})
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(o.Len()))
	if p, ok := o.(OrderedObject); ok {
		return appendParts(dst, p)
	}
	t, withExpiry := o.(TableObject).Table(), expiring(o) != nil
	t.Each(func(r data.Ref) bool {
		dst = appendText(appendText(dst, arena.Key(r)), arena.Val(r))
		if withExpiry {
			dst = binary.AppendUvarint(dst, uint64(arena.Expiry(r)))
		}
		return true
	})
	return dst
}

// appendAttributes appends the kind and form, expiry and access clock of record r.
func (ks *Keyspace) appendAttributes(dst []byte, r data.Ref) []byte {
	dst = binary.AppendUvarint(append(dst, ks.form(r)), uint64(ks.Arena.Expiry(r)))
	return binary.AppendUvarint(dst, uint64(ks.Arena.Clock(r)))
}

// form returns the byte that encodes the kind and form of record r.
func (ks *Keyspace) form(r data.Ref) byte {
	switch kind := ks.Kind(r); {
	case kind == String:
		return ks.Arena.Tag(r)
	case ks.IsPacked(r):
		return tag(kind, formPacked)
	case ks.IsByteValue(r):
		return tag(kind, formBytes)
	case ks.HasExpiringFields(r):
		return tag(kind, formFields)
	default:
		return tag(kind, formElements)
	}
}
