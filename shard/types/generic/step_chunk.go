package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ~smallimage <key> <elements> <bytes> is like ~image for a value within the given limits. For a larger collection it
// replies with the element count, for a longer byte value with its length, and for a longer string with an array of its
// length and its expiry.
var stepSmallImageSpec = keyStep(464, "~smallimage", 4, command.ReadOnly, command.RO|command.Access)

// maxImageBytes is the size above which ~smallimage replies with the size of a collection that has few elements.
const maxImageBytes = 8 << 20

func stepSmallImage(c *engine.Ctx) {
	switch r := c.Find(); {
	case r == 0:
		c.Out.Null()
	case c.KS.Object(r) != nil && int64(c.KS.Object(r).Len()) > intArg(c, 2):
		c.Out.Int(int64(c.KS.Object(r).Len()))
	case c.KS.Object(r) != nil && c.KS.MemBytes(r) > maxImageBytes:
		c.Out.Int(c.KS.MemBytes(r))
	case c.KS.IsByteValue(r) && int64(len(c.KS.Arena.Val(r))) > intArg(c, 3):
		c.Out.Int(int64(len(c.KS.Arena.Val(r))))
	case c.KS.Kind(r) == keyspace.String && int64(len(c.KS.Arena.Val(r))) > intArg(c, 3):
		c.Out.Array(2)
		c.Out.Int(int64(len(c.KS.Arena.Val(r))))
		c.Out.Int(c.KS.Expiry(r))
	default:
		writeImage(c, r)
	}
}

// ~exportchunk <key> <cursor> <db> <dst> exports one chunk of the key's collection. It replies with the operations that
// ~importchunk applies to the key <dst>, and with the cursor of the next chunk. The cursor is empty for the first chunk
// and after the last.
var stepExportChunkSpec = keyStep(465, "~exportchunk", 5, command.ReadOnly, command.RO|command.Access)

func stepExportChunk(c *engine.Ctx) {
	ops, next := c.KS.Extract(&c.Key, c.Args[2], &keyspace.Key{Name: c.Args[4], DB: uint8(intArg(c, 3))})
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
	imp.Finish()
	if len(c.Args) > 3 {
		notifyStored(c, c.Key, string(c.Args[3]))
	} else {
		c.HoldPriorValue()
		c.StageChanges()
	}
}
