package definitions

import (
	"bytes"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/stored"
)

// ~dropdocuments <index> <position> <elements> continues a scan of the database for about that much work, and deletes
// the keys that the named index holds. It replies with the next position, or with 0 at the end of the shard. It does
// not consult the index, which may be incomplete.
var dropSpec = stepSpec(903, "~dropdocuments", 4, command.Write)

const (
	// scanBatch is the number of keys that are visited between two checks of the work.
	scanBatch = 8
	// analyzedBytesPerElement converts the size of a document to the work of analyzing it.
	analyzedBytesPerElement = 16
)

func dropDocuments(c *engine.Ctx) {
	encoded, _ := c.KS.Definitions().Get(keyspace.IndexDefinition, string(c.Args[1]))
	def, err := schema.Decode(encoded)
	if err != nil {
		undoCall(c, err)
		return
	}
	position, _ := num.ParseUint(c.Args[2])
	limit, _ := num.ParseInt(c.Args[3])
	keys, next, elements := scanCovered(c.KS, def, position, int(limit))
	if c.ExceedsChangeBudget(elements) {
		return
	}
	defer func(own keyspace.Key) { c.Key = own }(c.Key)
	for _, name := range keys {
		c.KS.Key(&c.Key, 0, name)
		r := c.KS.Peek(&c.Key)
		if isIndexed(c.KS, def, r) {
			c.KS.Remove(&c.Key, r)
			c.Changed(engine.NotifyGeneric, "del")
		}
	}
	c.Out.Int(int64(next))
}

// scanCovered returns the next keys that have a prefix of the index, and the work of finding and analyzing them. next
// is 0 at the end of the shard.
func scanCovered(
	ks *keyspace.Keyspace, def *schema.Index, position uint64, limit int,
) (keys [][]byte, next uint64, elements int) {
	first, slots, _ := ks.Params()
	for elements < limit {
		position = ks.Scan(0, position, scanBatch, func(r data.Ref) {
			elements += len(def.Prefixes)
			if name := ks.Arena.Key(r); def.Covers(name) {
				keys = append(keys, bytes.Clone(name))
				elements += len(def.Fields) + int(ks.MemBytes(r))/analyzedBytesPerElement
			}
		})
		if position >= uint64(first+slots)<<data.ScanBits {
			return keys, 0, elements
		}
		elements++ // The batch may have had only expired keys.
	}
	return keys, position, elements
}

// isIndexed reports whether an index can hold the value in record r.
func isIndexed(ks *keyspace.Keyspace, def *schema.Index, r data.Ref) bool {
	doc, ok := stored.Open(ks, r)
	if !ok || doc.IsJSON() != def.OnJSON {
		return false
	}
	_, err := index.Analyze(def, "", doc)
	return err == nil
}
