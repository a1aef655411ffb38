package keyspace

import "github.com/troupedb/troupe/shard/data/bulk"

// This file applies the operations on parts of large values.

// open applies an opOpen, which selects the value for subsequent operations on parts. The existing value is kept unless
// the operation starts a fresh one.
func (m *Import) open() bool {
	m.closeCurrent()
	k, ok := m.key()
	if !ok {
		return false
	}
	a, ok := m.attributes()
	fresh := m.in.byte() != 0
	if !ok || m.in.bad || a.kind == String && a.form == Int || a.kind != String && a.form != formElements {
		return false
	}
	maker, fill := &m.makers[a.kind], 0
	if maker.List != nil {
		fill = m.fill()
	}
	if m.in.bad || a.kind != String && maker.List == nil && maker.Table == nil {
		return false
	}
	r := m.ks.lookup(&k)
	if r != 0 && (fresh || m.ks.Kind(r) != a.kind) {
		m.ks.Remove(&k, r)
		r = 0
	}
	if r == 0 {
		m.create(&k, a, maker, fill)
	}
	return m.setCurrent(k.clone(), a)
}

// create sets the key to an empty value.
func (m *Import) create(k *Key, a attributes, maker *Maker, fill int) {
	m.keys++
	switch {
	case a.kind == String:
		m.ks.PutString(k, 0, a.form, 0, a.expiry)
	case maker.List != nil:
		m.ks.PutObject(k, 0, maker.List(fill), a.expiry)
	default:
		m.ks.PutObject(k, 0, maker.Table(m.ks), a.expiry)
	}
}

func (m *Import) setCurrent(k Key, a attributes) bool {
	m.ks.SetExpiry(&k, m.ks.lookup(&k), a.expiry)
	r := m.ks.lookup(&k)
	m.ks.Arena.SetClock(r, a.clock)
	m.current = openValue{key: k, kind: a.kind, valid: true}
	if a.kind == String {
		if m.ks.IsInt(r) {
			return false
		}
		if t := tag(String, a.form); m.ks.Arena.Tag(r) != t {
			if m.ks.observed {
				m.ks.willChange(&k, r)
			}
			m.ks.Arena.SetTag(r, t)
		}
		return true
	}
	o := m.ks.Object(r) // nil for a small collection
	m.current.list, _ = o.(ListObject)
	m.current.table, _ = o.(NamedObject)
	return o != nil
}

// closeCurrent ends the operations on the open value. If the value has no elements, its key is removed; a later opOpen
// recreates it.
func (m *Import) closeCurrent() {
	if !m.current.valid {
		return
	}
	if r := m.ks.lookup(&m.current.key); r != 0 && m.ks.isLinked(r) && m.ks.Object(r).Len() == 0 {
		m.ks.Remove(&m.current.key, r)
	}
	m.current = openValue{}
}

func (m *Import) stringPart(op byte) bool {
	from, part := m.in.index(maxText), m.in.text()
	r := m.ks.lookup(&m.current.key)
	had := len(m.ks.Arena.Val(r))
	if op != opBytes || m.in.bad || from > had || from+len(part) > maxText {
		return false
	}
	t, to := m.ks.Arena.Tag(r), from+len(part)
	bulk.Copy(m.ks.EditString(&m.current.key, r, from, to)[from:], part)
	m.ks.Arena.SetTag(m.ks.lookup(&m.current.key), t)
	return true
}

func (m *Import) element(op byte) bool {
	if op == opCount {
		return m.in.number() == uint64(m.current.table.Len())
	}
	name := m.in.text()
	switch op {
	case opElement:
		val := m.in.text()
		return !m.in.bad && m.current.table.Put(name, val)
	case opDrop:
		if !m.in.bad {
			m.current.table.Drop(name)
		}
		return true
	}
	return false
}

func (m *Import) item(op byte) bool {
	l := m.current.list
	switch op {
	case opItem:
		if text := m.in.text(); !m.in.bad {
			l.InsertAt(m.ks, l.Len(), text)
		}
	case opInsert:
		i := m.in.index(l.Len())
		if text := m.in.text(); !m.in.bad {
			l.InsertAt(m.ks, i, text)
		}
	case opRemove:
		i := m.in.index(l.Len())
		if n := m.in.index(l.Len() - i); !m.in.bad {
			l.RemoveAt(m.ks, i, n)
		}
	case opReplace:
		i := m.in.index(l.Len() - 1)
		if text := m.in.text(); !m.in.bad {
			l.ReplaceAt(m.ks, i, text)
		}
	default:
		return false
	}
	return true
}
