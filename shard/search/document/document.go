// Package document reads hashes and JSON values for search. It extracts the values that an index needs, and those that
// a query returns.
package document

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/listpack"
)

// Document is a read-only view of a hash or a JSON value. Unless it is a clone, it and all bytes that it returns are
// valid only until the keyspace changes. It includes the fields of a hash that have expired. All times are in Unix
// milliseconds, and an expiry of 0 means none. An expiry has passed once the time is equal to it.
type Document struct {
	// Expiry is that of the key or, if it is earlier, the time by which all of its fields have expired.
	Expiry int64
	// Work, unless it is nil, accumulates the work of finding values, in the units of a work.Budget. The limit on the
	// work of a JSONPath then applies to that sum.
	Work *int
	// AllMatches makes the values that are loaded from JSON have their Matches.
	AllMatches bool

	form  form
	pack  listpack.Pack
	table Table
	root  jsondoc.Value
}

type form byte

const (
	pairs   form = iota // pack alternates between fields and values
	triples             // pack has an expiry after each value
	table
	json
)

// Table is a large hash.
type Table interface {
	Get(field []byte) (value []byte, expiry int64, ok bool)
	// Each calls f for the fields in any order, until f returns false.
	Each(f func(field, value []byte, expiry int64) bool)
}

// FromPack returns a view of a small hash. If hasExpiries is set, an expiry follows each value.
func FromPack(pack listpack.Pack, hasExpiries bool) Document {
	if hasExpiries {
		return Document{form: triples, pack: pack}
	}
	return Document{form: pairs, pack: pack}
}

// FromTable returns a view of a large hash.
func FromTable(t Table) Document { return Document{form: table, table: t} }

// FromJSON returns a view of a JSON value.
func FromJSON(root jsondoc.Value) Document { return Document{form: json, root: root} }

// NewHash returns a hash with the given fields and values, which alternate.
func NewHash(fieldsAndValues ...string) Document {
	pack := listpack.New()
	for _, element := range fieldsAndValues {
		pack = pack.Append([]byte(element))
	}
	return FromPack(pack, false)
}

// ParseJSON returns the document with the given text.
func ParseJSON(text string) (Document, error) {
	var b jsondoc.Builder
	err := b.Parse([]byte(text), jsondoc.Mixed)
	return FromJSON(jsondoc.Root(b.Buf)), err
}

// IsJSON reports whether d is a JSON value, as opposed to a hash.
func (d Document) IsJSON() bool { return d.form == json }

const (
	// MaxMeasuredSize is the size beyond which Size stops counting, so that it takes bounded time.
	MaxMeasuredSize = 256 << 10
	// fieldOverheadBytes is about what a triple takes in a listpack, besides its field and value.
	fieldOverheadBytes = 16
)

// Size returns about the number of bytes that Clone allocates. A result above MaxMeasuredSize may be too low.
func (d Document) Size() int {
	switch d.form {
	case json:
		return d.root.Size()
	case table:
		size := 0
		d.table.Each(func(field, value []byte, _ int64) bool {
			size += len(field) + len(value) + fieldOverheadBytes
			return size <= MaxMeasuredSize
		})
		return size
	}
	return len(d.pack)
}

// Clone returns a copy that is independent of the keyspace and safe for concurrent use. The size of d must not exceed
// MaxMeasuredSize.
func (d Document) Clone() Document {
	switch d.form {
	case json:
		b := jsondoc.Builder{Buf: make([]byte, 0, d.Size())}
		b.Value(d.root)
		d.root = jsondoc.Root(b.Buf)
	case table:
		pack := listpack.Init(make([]byte, 0, d.Size()))
		d.table.Each(func(field, value []byte, expiry int64) bool {
			pack = pack.Append(field).Append(value).AppendInt(expiry)
			return true
		})
		d.table = packedTable{pack, true}
	default:
		d.pack = slices.Clone(d.pack)
	}
	return d
}

func (d Document) packed() packedTable { return packedTable{d.pack, d.form == triples} }

// bytesPerWork is how much of a hash is searched in one unit of work.
const bytesPerWork = 32

// spend adds to Work and returns the sum, or 0 if Work is nil.
func (d Document) spend(units int) int {
	if d.Work == nil {
		return 0
	}
	*d.Work += units
	return *d.Work
}

// get returns a field of a hash.
func (d Document) get(field []byte) (value []byte, expiry int64, ok bool) {
	d.spend(1 + (len(field)+len(d.pack))/bytesPerWork)
	if d.form == table {
		return d.table.Get(field)
	}
	return d.packed().Get(field)
}

// packedTable implements Table for a listpack.
type packedTable struct {
	listpack.Pack
	hasExpiries bool
}

func (p packedTable) Get(field []byte) (value []byte, expiry int64, ok bool) {
	skip := 1
	if p.hasExpiries {
		skip++
	}
	offset := p.Find(p.First(), field, skip)
	if offset == listpack.None {
		return nil, 0, false
	}
	value, expiry, _ = p.afterField(offset)
	return value, expiry, true
}

func (p packedTable) Each(f func(field, value []byte, expiry int64) bool) {
	for offset := p.First(); offset != listpack.None; {
		value, expiry, next := p.afterField(offset)
		if !f(p.text(offset), value, expiry) {
			return
		}
		offset = next
	}
}

// afterField returns the value and the expiry of the field at offset, and the offset of the next field.
func (p packedTable) afterField(offset int) (value []byte, expiry int64, next int) {
	offset = p.Next(offset)
	value, next = p.text(offset), p.Next(offset)
	if p.hasExpiries {
		expiry, next = p.Pack.Get(next).Int, p.Next(next)
	}
	return value, expiry, next
}

func (p packedTable) text(offset int) []byte {
	v := p.Pack.Get(offset)
	if v.IsInt() {
		return v.Append(nil)
	}
	return v.Str
}
