package codec

import (
	"io"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// BatchBytes is the approximate size of one batch of operations.
const BatchBytes = 64 << 10

// Decoder reads values and turns them into operations for a keyspace.Import. After the first error, all reads return
// empty values. A returned string is valid until the next read. A Decoder is not safe for concurrent use.
type Decoder struct {
	source
	keyspace.Entry // the key of the current value
	// Config determines which collections use a compact encoding.
	Config *engine.Config
	// Ops holds the operations that have been produced and not passed on yet.
	Ops []byte
	// Flush is called in the middle of a large value when Ops has reached BatchBytes. If it passes the operations on,
	// it must start the next batch with Reopen.
	Flush func()
	// Strict enables duplicate detection in large collections. By default only small ones are checked here, and the
	// rest are left to keyspace.Import.
	Strict bool
	// ModuleVersion is the version in the ID of the current value, if that belongs to a module.
	ModuleVersion int
	// TemplateUse is set by a Format.Read whose value refers to a template.
	TemplateUse TemplateUse

	templates     map[uint64]*Template // by ID
	templateBytes int                  // their estimated memory

	kind     keyspace.Kind
	typeName string
	empty    bool
	isBytes  bool   // The current value is a byte value.
	name     []byte // see ElementName
	collection
}

// NewFileDecoder returns a Decoder that reads from in. limit is the maximum number of bytes of memory for one value,
// or 0 for any size.
func NewFileDecoder(in io.Reader, limit int64) *Decoder {
	return &Decoder{source: source{in: in, buf: make([]byte, 0, readBuffer), budget: budget{limit: limit}}}
}

// NewPayloadDecoder is like NewFileDecoder for an input that is in memory. If atomic is set, the value is written in
// one transaction, which makes the budget stricter.
func NewPayloadDecoder(payload []byte, limit int64, atomic bool) *Decoder {
	return &Decoder{source: source{buf: payload, budget: budget{limit: limit, atomic: atomic}}}
}

// Value reads a value of the given kind in format f. typeName is used in errors. empty reports whether the value is a
// collection with no elements, for which there are no operations.
func (d *Decoder) Value(kind keyspace.Kind, typeName string, f *Format) (empty bool) {
	d.kind, d.typeName, d.empty, d.expiring, d.isBytes = kind, typeName, false, false, false
	d.TemplateUse = TemplateUse{}
	f.Read(d)
	if cap(d.value) > MaxRetainedBuffer {
		d.value = nil
	}
	return d.empty
}

// Open starts the current value as an empty large value or an empty string.
func (d *Decoder) Open() { d.Ops = d.AppendLarge(d.Ops, d.kind, d.Config.ListMaxSize) }

// BatchIsFull reports whether a large value should continue in a new batch. Each batch repeats the key, so a long key
// makes them larger.
func (d *Decoder) BatchIsFull() bool { return len(d.Ops) >= max(BatchBytes, 2*len(d.Name)) }

// Reopen starts a new batch in ops, which continues the current value.
func (d *Decoder) Reopen(ops []byte) {
	if d.isBytes {
		d.Ops = d.AppendByteValue(ops, d.kind, false)
	} else {
		d.Ops = d.AppendMore(ops, d.kind, d.Config.ListMaxSize)
	}
}

// Put adds an element to the value that Open has started. name and val are the arguments of keyspace.NamedObject.Put.
// The element of a list is name. Put does not charge the budget.
func (d *Decoder) Put(name, val []byte) {
	switch {
	case d.kind == keyspace.List:
		d.Ops = keyspace.AppendItem(d.Ops, name)
	case d.expiring:
		val, expiry := CutExpiry(val)
		d.Ops = keyspace.AppendField(d.Ops, name, val, expiry)
	default:
		d.Ops = keyspace.AppendElement(d.Ops, name, val)
	}
	if d.BatchIsFull() {
		d.Flush()
	}
}

// ElementName reads a string that stays valid across other reads, until the next call of ElementName.
func (d *Decoder) ElementName() []byte {
	d.name = append(d.name[:0], d.Text()...)
	return d.name
}

// Tuples calls f with the first string of each tuple in an encoded sequence. f reads the rest of the tuple with
// s.Require.
func (d *Decoder) Tuples(form byte, encoded []byte, f func(first []byte, s *Sequence)) {
	s := NewSequence(form, encoded)
	for first, ok := s.Next(); ok && d.err == nil; first, ok = s.Next() {
		f(first, s)
	}
	if d.err == nil && !s.Complete() {
		d.Fail("corrupt compact encoding of a %s", d.typeName)
	}
}
