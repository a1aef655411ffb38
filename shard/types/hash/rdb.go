package hash

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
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
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: rdbTable, Version: 1, Read: codec.Collection[packer](readTable)},
		{Type: rdbZipmap, Version: 2, Read: codec.Collection[packer](readSequence(codec.Zipmap))},
		{Type: rdbZiplist, Version: 4, Read: codec.Collection[packer](readSequence(codec.Ziplist))},
		{Type: rdbListpack, Version: 10, Read: codec.Collection[packer](readSequence(codec.Listpack))},
		{Type: rdbOldExpiringTable, Version: 12, Read: codec.Collection[packer](readExpiringTable)},
		{Type: rdbOldExpiringListpack, Version: 12, Read: codec.Collection[packer](readExpiringListpack)},
		{Type: rdbExpiringTable, Version: 12, Read: codec.Collection[packer](afterEarliest(readExpiringTable))},
		{Type: rdbExpiringListpack, Version: 12, Read: codec.Collection[packer](afterEarliest(readExpiringListpack))},
		{Type: rdbValkeyExpiringTable, Version: 80, Read: codec.Collection[packer](readValkeyExpiringTable)},
	},
	TypeOf: codec.PackedOr(rdbListpack, rdbTable),
	Write:  codec.WritePackedOrLen,
	WriteMore: codec.WriteElements(func(e *codec.Encoder, dst, field, value []byte) []byte {
		return e.Text(e.Text(dst, field), value)
	}),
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

// rejectExpiry fails the read if a field has an expiry, because field expiry is not supported. The type alone is no
// reason to fail, because Redis keeps it after the last expiry is removed.
func rejectExpiry(d *codec.Decoder, expires bool) {
	if expires {
		d.Fail("a hash whose fields expire, which %w", codec.ErrUnsupported)
	}
}

// afterEarliest returns a function that skips the hash's earliest expiry, which may be out of date, and calls read.
func afterEarliest(read func(*codec.Decoder)) func(*codec.Decoder) {
	return func(d *codec.Decoder) {
		d.Uint64()
		read(d)
	}
}

func readExpiringTable(d *codec.Decoder) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		rejectExpiry(d, d.Length() != 0)
		d.Add(d.ElementName(), d.Text())
	}
}

func readValkeyExpiringTable(d *codec.Decoder) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		d.Add(d.ElementName(), d.Text())
		rejectExpiry(d, int64(d.Uint64()) != -1)
	}
}

func readExpiringListpack(d *codec.Decoder) {
	d.Tuples(codec.Listpack, d.Text(), func(field []byte, s *codec.Sequence) {
		value, _ := s.Require()
		d.Add(field, value)
		expiry, ok := s.Require()
		rejectExpiry(d, ok && string(expiry) != "0")
	})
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
