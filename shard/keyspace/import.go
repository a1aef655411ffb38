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

// Import applies the operations of a SnapshotScan or a Recorder to a keyspace that has the same slots and seed and
// starts out empty. Its changes are reported to journals and observers like any others.
//
// The operations come from the network and are not trusted: memory is allocated only for data that has been received,
// never for announced lengths. After an error caused by malformed operations, the keyspace must not be used.
type Import struct {
	ks      *Keyspace
	makers  *Makers
	in      opReader
	current openValue
	puts    []pendingPut // see put
	keys    int
}

// openValue is the value to which operations on parts currently apply.
type openValue struct {
	key   Key // owns the memory of its name
	kind  Kind
	table NamedObject
	list  ListObject
	valid bool
}

const (
	// maxText limits the length of strings that arrive in parts, and thereby their offsets. It exceeds Redis's limit.
	maxText = 1 << 30
	// importCollect is the number of garbage elements that each call of Apply frees.
	importCollect = 2000
)

var (
	errMalformed = errors.New("keyspace: malformed operations")
	errShardFull = errors.New("keyspace: data exceeds the capacity of a shard")
)

// NewImport starts an import into ks.
func NewImport(ks *Keyspace, makers *Makers) *Import { return &Import{ks: ks, makers: makers} }

// Keys returns the number of keys imported. A key that is written again counts again.
func (m *Import) Keys() int { return m.keys }

// Apply applies a sequence of operations.
func (m *Import) Apply(ops []byte) error {
	m.in = opReader{rest: ops}
	for len(m.in.rest) > 0 {
		op := m.in.byte()
		if !m.applyOp(op) || m.in.bad {
			if op == opCount && m.current.valid && !m.in.bad {
				return fmt.Errorf("%w: %q has a duplicate element", errMalformed, m.current.key.Name)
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

// Finish ends the import. Call it after all operations have been applied.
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

// remapDatabases applies an opDatabases, which swaps and flushes databases.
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

// arrange moves database from[i] to index i. The databases in empty fill the remaining indexes.
func (m *Import) arrange(from, empty []byte) {
	at := identityMapping // at[i] is the original number of the database now at index i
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

// key reads a key and checks that it belongs to this shard.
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

// attributes holds the properties of a key that precede its value in opPut and opOpen.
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

// formOf decodes the byte that holds kind and form.
func formOf(t byte) (a attributes, ok bool) {
	a.kind, a.form = Kind(t&(1<<kindBits-1)), t>>kindBits
	if a.kind == String {
		return a, a.form <= Edited
	}
	return a, a.kind <= Stream && a.form <= formElements
}

// pendingPut is an opPut that has been read but not applied yet.
type pendingPut struct {
	attributes
	key     Key
	content []byte // nil for formElements, whose elements are still unread
}

// put applies an opPut together with those that directly follow it, so that their lookups can be prefetched as a batch.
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

// putValue stores a value and returns the key's record, or 0 if the value is malformed.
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

// intBytes is the stored size of an integer-encoded string.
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
