package zset

import (
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The RDB types of a sorted set.
const (
	rdbTextScores = 3
	rdbTable      = 5 // scores as doubles
	rdbZiplist    = 12
	rdbListpack   = 17
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: rdbTextScores, Version: 1, Read: codec.Collection[rdbPacker](readTextScores)},
		{Type: rdbTable, Version: 8, Read: codec.Collection[rdbPacker](readTable)},
		{Type: rdbZiplist, Version: 2, Read: codec.Collection[rdbPacker](readSequence(codec.Ziplist))},
		{Type: rdbListpack, Version: 10, Read: codec.Collection[rdbPacker](readSequence(codec.Listpack))},
	},
	TypeOf: rdbTypeOf,
	Write:  writeRDB,
	WriteMore: codec.WriteElements(func(e *codec.Encoder, dst, member, score []byte) []byte {
		return append(e.Text(dst, member), score...) // A table stores its scores in RDB format.
	}),
}

func rdbTypeOf(ks *keyspace.Keyspace, r data.Ref) byte {
	if z := At(ks, nil, r); z.pack != nil && listpack.Portable(z.pack.Entries()) {
		return rdbListpack
	}
	return rdbTable
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	p := At(ks, nil, r).pack
	if p == nil || listpack.Portable(p.Entries()) {
		return codec.WritePackedOrLen(e, dst, ks, r)
	}
	dst = codec.AppendLength(dst, uint64(p.Len()/2))
	var buf [ScoreBytes]byte
	s := codec.NewSequence(codec.Listpack, p)
	for member, ok := s.Next(); ok; member, ok = s.Next() {
		score, _ := s.Next()
		dst = append(e.Text(dst, member), binaryScore(&buf, score)...)
	}
	return dst, false
}

// addLoaded adds a member to the sorted set that is being read. score is a binary double.
func addLoaded(d *codec.Decoder, member, score []byte) {
	if math.IsNaN(ScoreOf(score)) {
		d.Fail("a score is not a number")
	}
	d.Add(member, score)
}

// binaryScore converts a score from text to a binary double in buf. Invalid text becomes NaN.
func binaryScore(buf *[ScoreBytes]byte, text []byte) []byte {
	score, ok := num.ParseFloat(text)
	if !ok {
		score = math.NaN()
	}
	return AppendScore(buf[:0], score)
}

func readTable(d *codec.Decoder) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		addLoaded(d, d.ElementName(), d.Bytes(ScoreBytes))
	}
}

// Length bytes that stand for non-finite scores in rdbTextScores.
const (
	textNaN         = 253
	textInfinity    = 254
	textNegInfinity = 255
)

func readTextScores(d *codec.Decoder) {
	var buf [ScoreBytes]byte
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		member, score := d.ElementName(), []byte("nan")
		switch length := d.Byte(); length {
		case textNaN:
		case textInfinity:
			score = []byte("inf")
		case textNegInfinity:
			score = []byte("-inf")
		default:
			score = d.Raw(int(length))
		}
		addLoaded(d, member, binaryScore(&buf, score))
	}
}

// readSequence returns a function that reads alternating members and scores in the given encoding.
func readSequence(form byte) func(*codec.Decoder) {
	return func(d *codec.Decoder) {
		var buf [ScoreBytes]byte
		d.Tuples(form, d.Text(), func(member []byte, s *codec.Sequence) {
			if score, ok := s.Require(); ok {
				addLoaded(d, member, binaryScore(&buf, score))
			}
		})
	}
}

// rdbPacker implements codec.Packer.
type rdbPacker struct{ Packer }

func (p *rdbPacker) Add(cfg *engine.Config, member, score []byte) bool {
	return p.Packer.Add(cfg, member, ScoreOf(score))
}

func (p *rdbPacker) Each(f func(member, score []byte)) {
	var buf [ScoreBytes]byte
	p.Packer.Each(func(member []byte, score float64) { f(member, AppendScore(buf[:0], score)) })
}
