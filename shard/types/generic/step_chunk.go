package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ~smallimage <key> <limit> is like ~image, but replies with the element count if the key holds a collection of more
// than limit elements.
var stepSmallImageSpec = keyStep(464, "~smallimage", 3, command.ReadOnly, command.RO|command.Access)

func stepSmallImage(c *engine.Ctx) {
	limit, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
	if r := c.KS.Peek(&c.Key); r != 0 {
		if o := c.KS.Object(r); o != nil && int64(o.Len()) > limit {
			c.Out.Int(int64(o.Len()))
			return
		}
	}
	c.Args = c.Args[:2]
	stepImage(c)
}

// ~exportchunk <key> <cursor> <db> <dst> exports one chunk of the key's collection. It replies with the operations that
// ~importchunk applies to the key <dst>, and with the cursor of the next chunk. The cursor is empty for the first chunk
// and after the last.
var stepExportChunkSpec = keyStep(465, "~exportchunk", 5, command.ReadOnly, command.RO|command.Access)

func stepExportChunk(c *engine.Ctx) {
	db, _ := num.ParseInt(c.Args[3]) // generated internally, so always valid
	ops, next := c.KS.Extract(&c.Key, c.Args[2], &keyspace.Key{Name: c.Args[4], DB: uint8(db)})
	c.Out.Array(2)
	c.Out.Bulk(ops)
	c.Out.Bulk(next)
}

// ~importchunk <key> <operations> [<event>] applies operations produced by ~exportchunk. The last chunk also carries
// the keyspace event to emit. The step writes no reply.
var stepImportChunkSpec = keyStep(466, "~importchunk", -3, command.Write|command.DenyOOM, command.OW|command.Update)

func stepImportChunk(c *engine.Ctx, makers *keyspace.Makers) {
	c.KS.Peek(&c.Key) // expires the key first if it is due
	imp := keyspace.NewImport(c.KS, makers)
	if err := imp.Apply(c.Args[2]); err != nil {
		panic(err) // the operations were generated internally
	}
	if imp.Finish(); len(c.Args) > 3 {
		notifyStored(c, c.Key, string(c.Args[3]))
	} else {
		c.HoldPriorValue()
	}
}
