package generic

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types"
)

// imageHeader is the size of the header that precedes an image (a value serialized by keyspace.AppendImage). The header
// holds the expiry in Unix milliseconds, little-endian, or 0 for none.
const imageHeader = 8

// ~image <key> [<limit>] replies with the image of the key's value, or with null if the key does not exist. With a
// limit, it replies with 0 if the value depends on the time or uses more than limit bytes.
var stepImageSpec = keyStep(283, "~image", -2, command.ReadOnly, command.RO|command.Access)

func stepImage(c *engine.Ctx) {
	switch r := c.Find(); {
	case r == 0:
		c.Out.Null()
	case len(c.Args) > 2 && !withinImageLimit(c, r):
		c.Out.Int(0)
	default:
		writeImage(c, r)
	}
}

// imageScratch is the buffer in which an image is built.
type imageScratch []byte

func writeImage(c *engine.Ctx, r data.Ref) {
	scratch := engine.Scratch[imageScratch](c)
	image := c.KS.AppendImage(binary.LittleEndian.AppendUint64((*scratch)[:0], uint64(c.KS.Expiry(r))), r)
	c.Out.Bulk(image)
	if cap(image) <= engine.MaxScratchBytes {
		*scratch = image
	}
}

// ImageExpiry returns the expiry stored in an image's header.
func ImageExpiry(image []byte) int64 { return int64(binary.LittleEndian.Uint64(image)) }

// ImageKind returns the kind of the value in an image.
func ImageKind(image []byte) keyspace.Kind { return keyspace.ImageKind(image[imageHeader:]) }

// withinImageLimit reports whether ~image may return a key although it was given a limit.
func withinImageLimit(c *engine.Ctx, r data.Ref) bool {
	if dependsOnTime := types.Of(c.KS.Kind(r)).DependsOnTime; dependsOnTime != nil && dependsOnTime(c.KS, r) {
		return false
	}
	limit, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
	size := int64(len(c.KS.Arena.Val(r)))
	if o := c.KS.Object(r); o != nil {
		size = o.MemBytes()
	}
	return size <= limit
}

// ~put <key> <image> <event> stores the image at the key, replacing any existing value. It writes no reply.
var stepPutSpec = keyStep(293, "~put", 4, command.Write|command.DenyOOM, command.OW|command.Update)

func stepPut(c *engine.Ctx, makers *keyspace.Makers) {
	image := c.Args[2]
	if r := c.KS.Peek(&c.Key); r != 0 {
		c.KS.Remove(&c.Key, r) // as in Redis, the result counts as a new key
	}
	c.KS.PutImage(&c.Key, makers, image[imageHeader:], ImageExpiry(image))
	notifyStored(c, c.Key, string(c.Args[3]))
}

// ~drop <key> <event> [expired] removes a key and emits the given keyspace event. It writes no reply. The last argument
// means that the step replaces the write of a value that has already expired, which counts as an expired key.
var stepDropSpec = keyStep(272, "~drop", -3, command.Write, command.RM|command.Delete)

func stepDrop(c *engine.Ctx) {
	if len(c.Args) > 3 {
		c.KS.CountExpiredWrite()
	}
	if r := c.KS.Peek(&c.Key); r != 0 {
		c.KS.Remove(&c.Key, r)
		c.Changed(engine.NotifyGeneric, string(c.Args[2]))
	}
}
