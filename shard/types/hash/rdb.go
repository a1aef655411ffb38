package hash

import (
	"cmp"
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The RDB types of a hash.
const (
	rdbTable    = 4
	rdbZipmap   = 9
	rdbZiplist  = 13
	rdbListpack = 16

	// These types store an expiry with each field. The first two were written by release candidates of Redis 7.4.
	rdbOldExpiringTable    = 22
	rdbOldExpiringListpack = 23
	rdbExpiringTable       = 24
	rdbExpiringListpack    = 25
	rdbValkeyExpiringTable = 22

	// These types store only values, after a codec.Template or with a reference to one. Troupe does not write them.
	rdbTemplateListpack    = 29
	rdbTemplateListpackRef = 30
	rdbTemplateArray       = 31
	rdbTemplateArrayRef    = 32
)

// FieldExpiryVersion is the first RDB version in which fields can expire, that of Redis 7.4.
const FieldExpiryVersion = 12

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: rdbTable, Version: 1, Read: codec.Collection[packer](readTable)},
		{Type: rdbZipmap, Version: 2, Read: codec.Collection[packer](readSequence(codec.Zipmap))},
		{Type: rdbZiplist, Version: 4, Read: codec.Collection[packer](readSequence(codec.Ziplist))},
		{Type: rdbListpack, Version: 10, Read: codec.Collection[packer](readSequence(codec.Listpack))},
		{Type: rdbOldExpiringTable, Version: 12, Read: codec.Collection[triplePacker](readOldExpiringTable)},
		{Type: rdbOldExpiringListpack, Version: 12, Read: codec.Collection[triplePacker](readTriples)},
		{Type: rdbExpiringTable, Version: 12, Read: codec.Collection[triplePacker](readExpiringTable)},
		{Type: rdbExpiringListpack, Version: 12, Read: codec.Collection[triplePacker](readExpiringListpack)},
		{Type: rdbTemplateListpack, Version: 15, Read: codec.Collection[packer](readTemplateListpack)},
		{Type: rdbTemplateListpackRef, Version: 15, Read: codec.Collection[packer](readTemplateListpackRef)},
		{Type: rdbTemplateArray, Version: 15, Read: codec.Collection[packer](readTemplateArray)},
		{Type: rdbTemplateArrayRef, Version: 15, Read: codec.Collection[packer](readTemplateArrayRef)},
		{Type: rdbValkeyExpiringTable, Version: 80, Read: codec.Collection[triplePacker](readValkeyTable)},
	},
	TypeFor:   rdbTypeFor,
	Write:     writeRDB,
	WriteMore: writeTable,
}

// rdbTypeFor chooses a type with expiries only if a field has one, so that old servers can read all other hashes.
func rdbTypeFor(target codec.Target, ks *keyspace.Keyspace, r data.Ref) byte {
	h := At(ks, nil, r)
	switch packed, expires := h.pack != nil && listpack.Portable(h.pack.Entries()), ks.HasExpiringFields(r); {
	case expires && target != codec.Redis:
		return rdbValkeyExpiringTable
	case packed && expires:
		return rdbExpiringListpack
	case packed:
		return rdbListpack
	case expires:
		return rdbExpiringTable
	}
	return rdbTable
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	h, rdbType, earliest := At(ks, nil, r), rdbTypeFor(e.Target, ks, r), int64(0)
	if ks.HasExpiringFields(r) {
		earliest = ks.FirstFieldExpiry(r)
	}
	if rdbType == rdbExpiringListpack || rdbType == rdbExpiringTable {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(earliest))
	}
	switch {
	case rdbType == rdbListpack && h.triples:
		return e.Text(dst, h.pairs()), false
	case rdbType == rdbListpack || rdbType == rdbExpiringListpack:
		return e.Text(dst, h.pack), false
	}
	if dst = codec.AppendLength(dst, uint64(h.Len())); h.dict != nil {
		return dst, true
	}
	h.eachWithExpiry(func(field, value []byte, expiry int64) {
		dst = appendField(e, dst, field, value, expiry, earliest)
	})
	return dst, false
}

// pairs returns a listpack of the fields and values.
func (h *Hash) pairs() listpack.Pack {
	var f, v [num.MaxIntLen]byte
	p := listpack.Init(make([]byte, 0, len(h.pack)))
	h.Each(func(field, value Value) bool {
		p = p.Append(text(field, &f)).Append(text(value, &v))
		return true
	})
	return p
}

func writeTable(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	arena, earliest := c.KS.Arena, c.Object.(*keyspace.Dict).FirstExpiry()
	return e.Records(dst, c, end, func(dst []byte, r data.Ref) []byte {
		return appendField(e, dst, arena.Key(r), arena.Val(r), arena.Expiry(r), earliest)
	})
}

// appendField appends a field of a table. earliest is the earliest expiry in the hash, or 0 if no field has one.
func appendField(e *codec.Encoder, dst, field, value []byte, expiry, earliest int64) []byte {
	if earliest != 0 && e.Target == codec.Redis {
		dst = codec.AppendLength(dst, relativeExpiry(expiry, earliest))
	}
	if dst = e.Text(e.Text(dst, field), value); earliest != 0 && e.Target != codec.Redis {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(cmp.Or(expiry, valkeyNoExpiry)))
	}
	return dst
}

func readTable(d *codec.Decoder) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		d.Add(d.ElementName(), d.Text())
	}
}

// readSequence returns a function that reads alternating fields and values in the given encoding.
func readSequence(form byte) func(*codec.Decoder) {
	return func(d *codec.Decoder) {
		d.Tuples(form, d.Text(), func(field []byte, s *codec.Sequence) {
			if value, ok := s.Require(); ok {
				d.Add(field, value)
			}
		})
	}
}

// packer implements codec.Packer.
type packer struct {
	pack listpack.Pack
	n    int
}

func (p *packer) Reset()       { p.pack, p.n = listpack.Init(p.pack), 0 }
func (p *packer) Pack() []byte { return p.pack }

func (p *packer) Add(cfg *engine.Config, field, value []byte) bool {
	if p.n >= cfg.HashMaxEntries || max(len(field), len(value)) > cfg.HashMaxValue ||
		!p.pack.Fits(len(field)+len(value)) {
		return false
	}
	p.pack, p.n = p.pack.Append(field).Append(value), p.n+1
	return true
}

func (p *packer) Each(f func(field, value []byte)) {
	s := codec.NewSequence(codec.Listpack, p.pack)
	for field, ok := s.Next(); ok; field, ok = s.Next() {
		value, _ := s.Next()
		f(field, value)
	}
}
