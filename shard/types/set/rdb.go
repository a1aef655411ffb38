package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The RDB types of a set.
const (
	rdbTable    = 2
	rdbIntset   = 11
	rdbListpack = 20
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: rdbTable, Version: 1, Read: codec.Collection[packer](codec.ReadMembers)},
		{Type: rdbIntset, Version: 2, Read: codec.Collection[packer](readIntset)},
		{Type: rdbListpack, Version: 11, Read: codec.Collection[packer](readListpack)},
	},
	TypeOf:    rdbTypeOf,
	Write:     writeRDB,
	WriteMore: codec.WriteElements(func(e *codec.Encoder, dst, member, _ []byte) []byte { return e.Text(dst, member) }),
}

// rdbTypeOf never chooses rdbListpack, because Redis 7.0 cannot read it and loses nothing without it.
func rdbTypeOf(ks *keyspace.Keyspace, r data.Ref) byte {
	if s := At(ks, nil, r); s.ints != nil {
		return rdbIntset
	}
	return rdbTable
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	s := At(ks, nil, r)
	if s.pack == nil {
		return codec.WritePackedOrLen(e, dst, ks, r)
	}
	dst = codec.AppendLength(dst, uint64(s.Len()))
	s.Each(func(member []byte) bool {
		dst = e.Text(dst, member)
		return true
	})
	return dst, false
}

func readListpack(d *codec.Decoder) { d.AddMembers(codec.Listpack, d.Text()) }

func readIntset(d *codec.Decoder) {
	text := d.Text()
	if !intset.Valid(text) {
		d.Fail("corrupt intset")
		return
	}
	var digits [num.MaxIntLen]byte
	intset.Set(text).All(func(v int64) bool {
		d.Add(num.AppendInt(digits[:0], v), nil)
		return d.Err() == nil
	})
}

// packer implements codec.Packer. It builds an intset until it meets a member that is not an integer.
type packer struct {
	ints intset.Set
	pack listpack.Pack // nil while the set is an intset
}

func (p *packer) view() *Set {
	if p.pack != nil {
		return &Set{pack: p.pack}
	}
	return &Set{ints: p.ints}
}

func (p *packer) Reset()       { p.ints, p.pack = intset.Init(p.ints), nil }
func (p *packer) Pack() []byte { return p.view().content() }

func (p *packer) Add(cfg *engine.Config, member, _ []byte) (ok bool) {
	if p.pack == nil {
		if v, isInt := num.ParseInt(member); isInt {
			if ok = fitsIntset(cfg, p.ints.Len()+1); ok {
				p.ints, _ = p.ints.Add(v)
			}
			return ok
		}
		if p.pack = intsetToPack(cfg, p.ints); p.pack == nil {
			return false
		}
	}
	if ok = fitsPack(cfg, p.pack, member); ok {
		p.pack = p.pack.Append(member)
	}
	return ok
}

func (p *packer) Each(f func(member, _ []byte)) {
	p.view().Each(func(member []byte) bool {
		f(member, nil)
		return true
	})
}
