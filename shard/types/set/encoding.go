package set

import (
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// packedEncoding returns the name that OBJECT ENCODING reports for the content of a small set.
func packedEncoding(content []byte) string {
	if keyspace.IsIntset(content) {
		return "intset"
	}
	return "listpack"
}

// fitsIntset reports whether n integers can be stored as an intset.
func fitsIntset(cfg *engine.Config, n int) bool { return n <= min(cfg.SetMaxIntset, intset.MaxLen) }

// fitsPack reports whether the set encoded as p can remain a listpack after adding member.
func fitsPack(cfg *engine.Config, p listpack.Pack, member []byte) bool {
	return p.Len() < cfg.SetMaxEntries && len(member) <= cfg.SetMaxValue && p.Fits(len(member))
}

// intsetToPack returns the members of ints as a listpack, or nil if they exceed the limits of that encoding.
func intsetToPack(cfg *engine.Config, ints intset.Set) listpack.Pack {
	if ints.Len() > cfg.SetMaxEntries {
		return nil
	}
	p := listpack.New()
	for v := range ints.All {
		if num.IntLen(v) > cfg.SetMaxValue || !p.Fits(num.MaxIntLen) {
			return nil
		}
		p = p.AppendInt(v)
	}
	return p
}

// validPacked reports whether content is a well-formed small set with at least one member.
func validPacked(content []byte) bool {
	if keyspace.IsIntset(content) {
		return intset.Valid(content) && intset.Set(content).Len() > 0
	}
	return listpack.Valid(content) && listpack.Pack(content).Len() > 0
}
