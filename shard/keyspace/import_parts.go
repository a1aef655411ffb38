package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// This file applies the operations that change pieces of a large value: its elements, list items or byte ranges.

// open applies an opOpen, which selects the value that subsequent operations modify. The existing value is kept unless
// the operation asks for a fresh one.
func (imp *Import) open() bool {
	imp.closeCurrent()
	named, ok := imp.key()
	if !ok {
		return false
	}
	k := &imp.current.key
	k.copyFrom(&named)
	a, ok := imp.attributes()
	fresh := imp.in.byte() != 0
	if !ok || imp.in.failed || a.kind == String && a.form == Int || a.kind != String && a.form == formPacked {
		return false
	}
	maker, fill := &imp.makers[a.kind], 0
	if maker.List != nil {
		fill = imp.fill()
	}
	if imp.in.failed || a.kind != String && !maker.canOpen(a.form) {
		return false
	}
	r := imp.ks.lookup(k)
	if r != 0 && (fresh || imp.ks.Kind(r) != a.kind) {
		imp.ks.Remove(k, r)
		r = 0
	}
	if r == 0 {
		imp.create(k, a, maker, fill)
		r = imp.ks.lookup(k)
	}
	return imp.setCurrent(r, a)
}

// canOpen reports whether m can create an empty value of the given form.
func (m *Maker) canOpen(form byte) bool {
	if form == formBytes {
		return m.Bytes != nil
	}
	return m.List != nil || m.Table != nil
}

// create sets the key to an empty value.
func (imp *Import) create(k *Key, a attributes, maker *Maker, fill int) {
	imp.keys++
	switch {
	case a.kind == String:
		imp.ks.PutString(k, 0, a.form, 0, a.expiry)
	case a.form == formBytes:
		imp.ks.PutByteValue(k, 0, a.kind, 0, a.expiry)
	case maker.List != nil:
		imp.ks.PutObject(k, 0, maker.List(fill), a.expiry)
	default:
		imp.ks.PutObject(k, 0, maker.Table(imp.ks), a.expiry)
	}
}

// setCurrent gives imp.current.key, whose record is r, the attributes a, and makes its value the open one.
func (imp *Import) setCurrent(r data.Ref, a attributes) bool {
	k := &imp.current.key
	if imp.ks.Arena.Expiry(r) != a.expiry {
		imp.ks.SetExpiry(k, r, a.expiry)
		r = imp.ks.lookup(k)
	}
	imp.ks.Arena.SetClock(r, a.clock)
	imp.current.valid = true
	if a.kind == String {
		if imp.ks.IsInt(r) {
			return false
		}
		if t := tag(String, a.form); imp.ks.Arena.Tag(r) != t {
			if imp.ks.observed {
				if !imp.mayCopy(r) {
					return false
				}
				imp.ks.willChange(k, r)
			}
			imp.ks.Arena.SetTag(r, t)
		}
		return true
	}
	o := imp.ks.Object(r) // nil for a small collection
	imp.current.list, _ = o.(ListObject)
	imp.current.table, _ = o.(NamedObject)
	imp.current.bytes = a.form == formBytes
	return o != nil || imp.current.bytes
}

// closeCurrent ends the operations on the open value. If the value has no elements, its key is removed; a later opOpen
// recreates it.
func (imp *Import) closeCurrent() {
	v := &imp.current
	if !v.valid {
		return
	}
	if v.list != nil && v.list.Len() == 0 || v.table != nil && v.table.Len() == 0 {
		if r := imp.ks.lookup(&v.key); r != 0 && imp.ks.isLinked(r) && imp.ks.Object(r).Len() == 0 {
			imp.ks.Remove(&v.key, r)
		}
	}
	imp.noteParts(v.table)
	if v.bytes && imp.archived != nil {
		imp.noteBytes(imp.ks.lookup(&v.key))
	}
	v.list, v.table, v.bytes, v.valid = nil, nil, false, false
	v.key.dropLongName()
}

func (imp *Import) stringPart(op byte) bool {
	if op == opReserve {
		imp.ks.Arena.Reserve(imp.ks.lookup(&imp.current.key), imp.in.index(maxText))
		return true
	}
	r := imp.ks.lookup(&imp.current.key)
	from, part := imp.in.index(maxText), []byte(nil)
	padding := from - len(imp.ks.Arena.Val(r))
	valid := op == opResize && padding >= 0 && imp.mayPad(padding)
	if op == opBytes {
		part, valid = imp.in.byteString(), padding <= 0
	}
	if !valid || imp.in.failed || from+len(part) > maxText {
		return false
	}
	t, to := imp.ks.Arena.Tag(r), from+len(part)
	bulk.Copy(imp.ks.EditString(&imp.current.key, r, from, to)[from:], part)
	imp.ks.Arena.SetTag(imp.ks.lookup(&imp.current.key), t)
	return true
}

func (imp *Import) byteValuePart(op byte) bool {
	v := imp.ks.ByteValue(&imp.current.key, imp.ks.lookup(&imp.current.key))
	if op == opResize {
		n := imp.in.index(MaxByteValue)
		if imp.in.failed || !imp.mayPad(n-len(v.val)) {
			return false
		}
		v.Resize(n)
		return true
	}
	from, part := imp.in.index(len(v.val)), imp.in.byteString()
	to := from + len(part)
	if op != opBytes || imp.in.failed || to > MaxByteValue {
		return false
	}
	if to <= len(v.val) {
		v.Edit(from, to)
	} else { // Undoing the growth removes the new bytes, so the journal need not save them.
		v.Edit(from, len(v.val))
		v.Resize(to)
		imp.ks.notifyBytes(v.key, from, to)
	}
	bulk.Copy(v.val[from:], part)
	return true
}

func (imp *Import) element(op byte) bool {
	if op == opCount {
		return imp.in.number() == uint64(imp.current.table.Len())
	}
	name := imp.in.byteString()
	switch op {
	case opElement:
		val := imp.in.byteString()
		return !imp.in.failed && imp.putElement(imp.current.table, name, val, 0)
	case opField:
		val, expiry := imp.in.byteString(), imp.in.number()
		return !imp.in.failed && imp.putElement(imp.current.table, name, val, expiry)
	case opSplice:
		return imp.splice(name)
	case opDrop:
		if !imp.in.failed {
			imp.current.table.Drop(name)
		}
		return true
	}
	return false
}

func (imp *Import) item(op byte) bool {
	l := imp.current.list
	switch op {
	case opItem:
		if text := imp.in.byteString(); !imp.in.failed {
			l.InsertAt(imp.ks, l.Len(), text)
		}
	case opInsert:
		i := imp.in.index(l.Len())
		if text := imp.in.byteString(); !imp.in.failed {
			l.InsertAt(imp.ks, i, text)
		}
	case opRemove:
		i := imp.in.index(l.Len())
		if n := imp.in.index(l.Len() - i); !imp.in.failed {
			l.RemoveAt(imp.ks, i, n)
		}
	case opReplace:
		i := imp.in.index(l.Len() - 1)
		if text := imp.in.byteString(); !imp.in.failed {
			l.ReplaceAt(imp.ks, i, text)
		}
	default:
		return false
	}
	return true
}
