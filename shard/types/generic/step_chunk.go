package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ~fewimage <key> <most> is ~image, but replies with the number of elements if the key has a collection with more.
var stepSmallImageSpec = keyStep(464, "~fewimage", 3, command.ReadOnly, command.RO|command.Access)

func stepSmallImage(c *engine.Ctx) {
	limit, _ := num.ParseInt(c.Args[2]) // the program's
	if r := c.KS.Peek(&c.Key); r != 0 {
		if o := c.KS.Object(r); o != nil && int64(o.Len()) > limit {
			c.Out.Int(int64(o.Len()))
			return
		}
	}
	c.Args = c.Args[:2]
	stepImage(c)
}

// ~part <key> <place> <db> <to> replies with operations for ~fill that give a part of the key's collection to another key, and
// with the place of the next part, empty after the last. The first place is empty.
var stepExportChunkSpec = keyStep(465, "~part", 5, command.ReadOnly, command.RO|command.Access)

func stepExportChunk(c *engine.Ctx) {
	db, _ := num.ParseInt(c.Args[3]) // the program's
	ops, next := c.KS.Extract(&c.Key, c.Args[2], &keyspace.Key{Name: c.Args[4], DB: uint8(db)})
	c.Out.Array(2)
	c.Out.Bulk(ops)
	c.Out.Bulk(next)
}

// ~fill <key> <operations> [<event>] carries out operations of ~part. The event comes with the last ones. It replies nothing.
var stepImportChunkSpec = keyStep(466, "~fill", -3, command.Write|command.DenyOOM, command.OW|command.Update)

func stepImportChunk(c *engine.Ctx, makers *keyspace.Makers) {
	c.KS.Peek(&c.Key) // so that one whose time has come ends as such
	m := keyspace.NewImport(c.KS, makers)
	if err := m.Apply(c.Args[2]); err != nil {
		panic(err) // the operations are this program's
	}
	if m.Finish(); len(c.Args) > 3 {
		notifyStored(c, c.Key, string(c.Args[3]))
	}
}
