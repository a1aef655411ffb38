package hash

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// This file reads the RDB formats that store an expiry with each field. Fields that have already expired are loaded
// too, and then removed like any others.
//
//   - rdbExpiringListpack is the earliest expiry in 8 bytes, and a listpack of triples.
//   - rdbExpiringTable is the earliest expiry in 8 bytes, the number of fields, and for each field its relativeExpiry,
//     name and value.
//   - The two old formats lack the earliest expiry, and all of their expiries are absolute.
//   - Valkey's format is the number of fields, and for each field its name, value and expiry in 8 bytes.

// valkeyNoExpiry is the expiry of a field that has none, in Valkey's format.
const valkeyNoExpiry = -1

// relativeExpiry returns 0 for a field without an expiry, and otherwise 1 more than its distance from the earliest.
func relativeExpiry(expiry, earliest int64) uint64 {
	if expiry == 0 {
		return 0
	}
	return uint64(expiry-earliest) + 1
}

func readExpiringTable(d *codec.Decoder) { readRelativeTo(d, d.Uint64()) }

func readOldExpiringTable(d *codec.Decoder) { readRelativeTo(d, 1) }

func readRelativeTo(d *codec.Decoder, earliest uint64) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		expiry := d.Length()
		if max(expiry, earliest) > math.MaxInt64 {
			d.Fail("invalid expiry of a hash field")
		}
		if expiry != 0 {
			expiry = max(earliest+expiry-1, 1)
		}
		d.AddExpiring(d.ElementName(), d.Text(), int64(expiry))
	}
}

func readValkeyTable(d *codec.Decoder) {
	var value []byte
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		field := d.ElementName()
		value = append(value[:0], d.Text()...)
		switch expiry := int64(d.Uint64()); expiry {
		case valkeyNoExpiry:
			d.AddExpiring(field, value, 0)
		case 0:
			d.AddExpiring(field, value, 1)
		default:
			d.AddExpiring(field, value, expiry)
		}
	}
}

func readExpiringListpack(d *codec.Decoder) {
	d.Uint64() // This is the earliest expiry, which may be out of date.
	readTriples(d)
}

func readTriples(d *codec.Decoder) {
	var field []byte
	d.Tuples(codec.Listpack, d.Text(), func(first []byte, s *codec.Sequence) {
		field = append(field[:0], first...) // A Sequence keeps only two strings valid.
		value, _ := s.Require()
		expiryText, _ := s.Require()
		if expiry, ok := num.ParseInt(expiryText); ok {
			d.AddExpiring(field, value, expiry)
		} else {
			s.Malformed = true
		}
	})
}

// triplePacker implements codec.Packer for a hash whose fields can expire.
type triplePacker struct {
	pairs   packer
	fields  []loadedField // in the order of pairs, until Pack sorts them
	triples listpack.Pack
}

type loadedField struct {
	offset int // in the listpack of pairs
	expiry int64
}

func (p *triplePacker) Reset() {
	p.pairs.Reset()
	p.fields = p.fields[:0]
}

func (p *triplePacker) Add(cfg *engine.Config, field, val []byte) bool {
	value, expiry := codec.CutExpiry(val)
	offset := p.pairs.pack.End()
	if !p.pairs.pack.Fits(len(field)+len(value)+pairOverhead+len(p.fields)*maxExpiryBytes) ||
		!p.pairs.Add(cfg, field, value) {
		return false
	}
	p.fields = append(p.fields, loadedField{offset, expiry})
	return true
}

func (p *triplePacker) Each(f func(field, val []byte)) {
	var val []byte
	fields := p.fields
	p.pairs.Each(func(field, value []byte) {
		val = codec.AppendExpiry(append(val[:0], value...), fields[0].expiry)
		fields = fields[1:]
		f(field, val)
	})
}

func (p *triplePacker) Pack() []byte {
	slices.SortStableFunc(p.fields, func(a, b loadedField) int { return compareExpiries(a.expiry, b.expiry) })
	var f, v [num.MaxIntLen]byte
	pairs := p.pairs.pack
	p.triples = listpack.Init(p.triples)
	for _, field := range p.fields {
		name, value := text(pairs.Get(field.offset), &f), text(pairs.Get(pairs.Next(field.offset)), &v)
		p.triples = p.triples.Append(name).Append(value).AppendInt(field.expiry)
	}
	return keyspace.MarkTriples(p.triples)
}
