package importer

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/stream"
	"github.com/troupedb/troupe/shard/zset"
)

// digest returns a hash of the whole value in record r. It does not depend on the value's encoding, which follows from a key's
// history.
func digest(seed maphash.Seed, ks *keyspace.Keyspace, r data.Ref) (sum uint64) {
	kind, val := ks.Kind(r), ks.Arena.Val(r)
	add := func(name []byte, with uint64) {
		sum += maphash.Comparable(seed, [2]uint64{maphash.Bytes(seed, name), with})
	}
	pair := func(name, val []byte) { add(name, maphash.Bytes(seed, val)) }
	scored := func(member []byte, score float64) { add(member, maphash.Comparable(seed, score)) }
	item := func(text []byte) bool {
		add(text, sum) // so the order counts
		return true
	}
	switch o := ks.Object(r).(type) {
	case *stream.Stream:
		stream.Replicated(o, pair)
	case keyspace.Sequenced:
		o.Items(0, item)
	case keyspace.Tabled:
		o.Table().Each(func(e data.Ref) bool {
			if kind == keyspace.SortedSet {
				scored(ks.Arena.Key(e), zset.ScoreOf(ks.Arena.Val(e)))
			} else {
				pair(ks.Arena.Key(e), ks.Arena.Val(e))
			}
			return true
		})
	default:
		switch kind {
		case keyspace.String:
			pair(stringParts(val, ks.IsInt(r)))
		case keyspace.Set:
			for n := range intset.Set(val).All {
				pair(num.AppendInt(nil, n), nil)
			}
		case keyspace.List:
			for _, text := range unpack(val) {
				item(text)
			}
		case keyspace.Hash:
			for p := range slices.Chunk(unpack(val), 2) {
				pair(p[0], p[1])
			}
		case keyspace.SortedSet:
			for p := range slices.Chunk(unpack(val), 2) {
				score, _ := strconv.ParseFloat(string(p[1]), 64)
				scored(p[0], score)
			}
		}
	}
	return sum
}

// stringParts returns the text of a string, or the registers of a HyperLogLog: its bytes depend on settings, and on who has counted.
func stringParts(val []byte, isInt bool) (text, registers []byte) {
	if isInt {
		return num.AppendInt(nil, int64(binary.LittleEndian.Uint64(val))), nil
	}
	if hll.Valid(val) {
		if r := new(hll.Registers); r.Add(val) == nil {
			return nil, r.Values[:]
		}
	}
	return val, nil
}

func unpack(p listpack.Pack) (texts [][]byte) {
	for at := p.First(); at != listpack.None; at = p.Next(at) {
		texts = append(texts, p.Get(at).Append(nil))
	}
	return texts
}
