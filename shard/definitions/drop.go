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
	scanBatch = 4
	// workPerElement converts the units of a work.Budget to elements.
	workPerElement = 5
)

func dropDocuments(c *engine.Ctx) {
	if c.KS.Len(0) > 0 && c.ExceedsChangeBudget(engine.InlineElements+1) { // Even a small document can take long.
		return
	}
	encoded, _ := c.KS.Definitions().Get(keyspace.IndexDefinition, string(c.Args[1]))
	def, err := schema.Decode(encoded)
	if err != nil {
		undoCall(c, err)
		return
	}
	position, _ := num.ParseUint(c.Args[2])
	limit, _ := num.ParseInt(c.Args[3])
	keys, next := scanIndexed(c.KS, def, position, int(limit))
	defer func(own keyspace.Key) { c.Key = own }(c.Key)
	for _, name := range keys {
		c.KS.Key(&c.Key, 0, name)
		r := c.KS.Peek(&c.Key)
		if r != 0 {
			c.KS.Remove(&c.Key, r)
			c.Changed(engine.NotifyGeneric, "del")
		}
	}
	c.Out.Int(int64(next))
}

// scanIndexed returns the next keys that the index can hold, after about limit elements of work. next is 0 at the end
// of the shard.
func scanIndexed(ks *keyspace.Keyspace, def *schema.Index, position uint64, limit int) (keys [][]byte, next uint64) {
	first, slots, _ := ks.Params()
	for elements := 0; elements < limit; elements++ {
		position = ks.Scan(0, position, scanBatch, func(r data.Ref) {
			work := 0
			if isIndexed(ks, def, r, &work) {
				keys = append(keys, bytes.Clone(ks.Arena.Key(r)))
			}
			elements += len(def.Prefixes) + work/workPerElement
		})
		if position >= uint64(first+slots)<<data.ScanBits {
			return keys, 0
		}
	}
	return keys, position
}

// isIndexed reports whether an index can hold record r, and stores the work of finding that out.
func isIndexed(ks *keyspace.Keyspace, def *schema.Index, r data.Ref, work *int) bool {
	if !def.Covers(ks.Arena.Key(r)) {
		return false
	}
	doc, ok := stored.Open(ks, r)
	if !ok || doc.IsJSON() != def.OnJSON {
		return false
	}
	doc.Work = work
	record, err := index.Analyze(def, string(ks.Arena.Key(r)), doc)
	return err == nil && record != nil
}
