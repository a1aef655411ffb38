package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/slot"
)

// Import carries out the operations of a Walk or a Recorder on a keyspace with the same slots and seed, which
// is empty at first. They come from the network. Its changes are reported as all others are. After an error of malformed operations the keyspace must not
// be used. Memory is allocated for received data only, never for announced lengths.
type Import struct {
	ks      *Keyspace
	makers  *Makers
	in      opReader
	current openValue
	puts    []pendingPut // see put
	keys    int
}

// opened is the key of operations on parts of a value.
type openValue struct {
	key   Key // owns its name
	kind  Kind
	table NamedObject
	list  ListObject
	valid bool
}

const (
	// maxText bounds strings that come in parts, and with them offsets: more than Redis
	// allows.
	maxText = 1 << 30
	// importCollect is how much garbage is freed with each call.
	importCollect = 2000
)

var (
	errMalformed = errors.New("keyspace: malformed operations")
	errShardFull = errors.New("keyspace: more data than a shard holds")
)

// NewImport begins an import into ks.
func NewImport(ks *Keyspace, makers *Makers) *Import { return &Import{ks: ks, makers: makers} }

// Keys returns how many keys were imported. Changed ones count again.
func (m *Import) Keys() int { return m.keys }

// Apply carries out operations.
func (m *Import) Apply(ops []byte) error {
	m.in = opReader{rest: ops}
	for len(m.in.rest) > 0 {
		op := m.in.byte()
		if !m.applyOp(op) || m.in.bad {
			if op == opCount && m.current.valid && !m.in.bad {
				return fmt.Errorf("%w: %q has an element twice", errMalformed, m.current.key.Name)
			}
			return fmt.Errorf("%w: operation %d", errMalformed, op)
		}
		if m.ks.Arena.Exhausted() {
			return errShardFull
		}
	}
	m.ks.Collect(importCollect)
	return nil
}

// Finish ends the import, once all operations were carried out.
func (m *Import) Finish() { m.closeCurrent() }

func (m *Import) applyOp(op byte) bool {
	switch op {
	case opDatabases:
		return m.remapDatabases()
	case opDelete:
		m.closeCurrent()
		if k, ok := m.key(); ok {
			m.ks.erase(&k)
			return true
		}
		return false
	case opPut:
		return m.put()
	case opPatch:
		return m.patch()
	case opRename:
		return m.rename()
	case opExpire:
		return m.expire()
	case opOpen:
		return m.open()
	}
	switch {
	case !m.current.valid:
		return false
	case m.current.table != nil:
		return m.element(op)
	case m.current.list != nil:
		return m.item(op)
	}
	return m.stringPart(op)
}

// databases exchanges and empties databases.
func (m *Import) remapDatabases() bool {
	m.closeCurrent()
	from := m.in.bytes(Databases)
	if m.in.bad {
		return false
	}
	var named [Databases]bool
	for _, n := range from {
		switch {
		case n == emptyDB:
		case n >= Databases || named[n]:
			return false
		default:
			named[n] = true
		}
	}
	var empty []byte
	for i := range named {
		if !named[i] {
			m.ks.Flush(i)
			empty = append(empty, byte(i))
		}
	}
	m.arrange(from, empty)
	return true
}

// arrange gives each database the place that from says. Those that are empty take the other places.
func (m *Import) arrange(from, empty []byte) {
	at := identityMapping // by place: the database that is there now
	for i, n := range from {
		if n == emptyDB {
			n, empty = empty[0], empty[1:]
		}
		if j := bytes.IndexByte(at[:], n); j != i {
			m.ks.Swap(i, j)
			at[i], at[j] = at[j], at[i]
		}
	}
}

// key reads a key, which must be of this shard.
func (m *Import) key() (k Key, ok bool) {
	n := m.in.index(Databases - 1)
	name := m.in.text()
	in := slot.Of(name)
	if m.in.bad || int(in) < m.ks.first || int(in) >= m.ks.first+m.ks.count {
		return k, false
	}
	m.ks.KeyInSlot(&k, n, in, name)
	return k, true
}

// attributes are what opPut and opOpen say of a key before its value.
type attributes struct {
	kind   Kind
	form   byte
	expiry int64
	clock  uint32
}

func (m *Import) attributes() (a attributes, ok bool) {
	a, ok = formOf(m.in.byte())
	expiry := m.in.number()
	a.expiry, a.clock = int64(expiry), uint32(m.in.index(data.ClockMask))
	return a, ok && !m.in.bad && expiry <= math.MaxInt64
}

// formOf reads kind and form.
func formOf(t byte) (a attributes, ok bool) {
	a.kind, a.form = Kind(t&(1<<kindBits-1)), t>>kindBits
	if a.kind == String {
		return a, a.form <= Edited
	}
	return a, a.kind <= Stream && a.form <= formElements
}

// putting is an opPut that was read but not carried out yet.
type pendingPut struct {
	attributes
	key     Key
	content []byte // nil for elements, which are still to be read
}

// put carries out an opPut, and others that follow it: the memory for their lookups is prefetched together.
func (m *Import) put() bool {
	m.closeCurrent()
	m.puts = m.puts[:0]
	for {
		var p pendingPut
		var ok bool
		if p.key, ok = m.key(); ok {
			p.attributes, ok = m.attributes()
		}
		if !ok {
			return false
		}
		p.key.PrefetchTable(m.ks)
		whole := p.kind == String || p.form == formPacked
		if whole {
			p.content = m.in.text()
		}
		m.puts = append(m.puts, p)
		if !whole || len(m.puts) == MaxPrefetch || len(m.in.rest) == 0 || m.in.rest[0] != opPut {
			break
		}
		m.in.rest = m.in.rest[1:]
	}
	if len(m.puts) > 1 {
		for i := range m.puts {
			m.ks.PrefetchGroup(&m.puts[i].key)
		}
		for i := range m.puts {
			m.ks.PrefetchRecord(&m.puts[i].key)
		}
	}
	for i := range m.puts {
		p := &m.puts[i]
		r := m.putValue(&p.key, p.attributes, p.content)
		if r == 0 {
			return false
		}
		m.ks.Arena.SetClock(r, p.clock)
		m.keys++
	}
	return true
}

// putValue returns the key's record, 0 if the value is malformed.
func (m *Import) putValue(k *Key, a attributes, content []byte) data.Ref {
	switch {
	case m.in.bad:
		return 0
	case a.kind == String:
		return m.putString(k, a, content)
	case a.form == formPacked:
		if packed := m.makers[a.kind].Packed; packed == nil || !packed(content) {
			return 0
		}
		return m.ks.PutPacked(k, m.ks.lookup(k), a.kind, content, a.expiry)
	}
	return m.putObject(k, a)
}

func (m *Import) rename() bool {
	m.closeCurrent()
	from, ok := m.key()
	to, fits := m.key()
	r := m.ks.lookup(&from)
	if !ok || !fits || r == 0 || m.ks.lookup(&to) != 0 {
		return false
	}
	m.ks.Move(&from, r, &to)
	return true
}

func (m *Import) expire() bool {
	m.closeCurrent()
	k, ok := m.key()
	at := m.in.number()
	r := m.ks.lookup(&k)
	if !ok || m.in.bad || at > math.MaxInt64 || r == 0 {
		return false
	}
	m.ks.SetExpiry(&k, r, int64(at))
	return true
}

func (m *Import) putString(k *Key, a attributes, val []byte) data.Ref {
	if a.form == Int && len(val) != intBytes {
		return 0
	}
	r := m.ks.put(k, m.ks.lookup(k), tag(String, a.form), len(val), a.expiry)
	bulk.Copy(m.ks.Arena.Val(r), val)
	return r
}

// intBytes is the length of a string that is kept as an integer.
const intBytes = 8

func (m *Import) putObject(k *Key, a attributes) data.Ref {
	maker := &m.makers[a.kind]
	var o Object
	var ok bool
	switch {
	case maker.List != nil:
		o, ok = m.readList(maker)
	case maker.Table != nil:
		o, ok = m.readTable(maker)
	}
	if !ok || o.Len() == 0 {
		return 0
	}
	return m.ks.PutObject(k, m.ks.lookup(k), o, a.expiry)
}

func (m *Import) readList(maker *Maker) (Object, bool) {
	l := maker.List(m.fill())
	for n := m.in.number(); n > 0 && !m.in.bad; n-- {
		if text := m.in.text(); !m.in.bad {
			l.InsertAt(m.ks, l.Len(), text)
		}
	}
	return l, !m.in.bad
}

func (m *Import) fill() int { return int(int32(m.in.number())) }

func (m *Import) readTable(maker *Maker) (Object, bool) {
	t := maker.Table(m.ks)
	for n := m.in.number(); n > 0 && !m.in.bad; n-- {
		name, val := m.in.text(), m.in.text()
		if !m.in.bad && !t.Put(name, val) {
			return t, false
		}
	}
	return t, !m.in.bad
}
