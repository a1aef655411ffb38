package set

import (
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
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
	TypeOf:    codec.PackedOr(rdbIntset, rdbTable),
	Write:     codec.WritePackedOrLen,
	WriteMore: codec.WriteElements(func(e *codec.Encoder, dst, member, _ []byte) []byte { return e.Text(dst, member) }),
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

// packer implements codec.Packer.
type packer struct{ ints intset.Set }

func (p *packer) Reset()       { p.ints = intset.Init(p.ints) }
func (p *packer) Pack() []byte { return p.ints }

func (p *packer) Add(cfg *engine.Config, member, _ []byte) bool {
	v, ok := num.ParseInt(member)
	if !ok || p.ints.Len() >= min(cfg.SetMaxIntset, intset.MaxLen) {
		return false
	}
	p.ints, _ = p.ints.Add(v)
	return true
}

func (p *packer) Each(f func(member, _ []byte)) {
	var digits [num.MaxIntLen]byte
	p.ints.All(func(v int64) bool {
		f(num.AppendInt(digits[:0], v), nil)
		return true
	})
}
