package generic

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// imageHeader is what stands before an image of keyspace.AppendImage: the expiry in Unix
// milliseconds, little endian, 0: none.
const imageHeader = 8

// ~image <key> [<most> <life>] replies with the image of the key's value, null if there
// is none, and 0 if it is far longer than so many bytes, or a stream, or the key lives for less
// than so many milliseconds. With these the expiry is what is left of the key's life: the image is
// for a node whose clock may be another.
var stepImageSpec = keyStep(283, "~image", -2, command.ReadOnly, command.RO|command.Access)

func stepImage(c *engine.Ctx) {
	switch r := c.Find(); {
	case r == 0:
		c.Out.Null()
	case len(c.Args) > 3 && !withinImageLimits(c, r):
		c.Out.Int(0)
	default:
		end := c.KS.Expiry(r)
		if end != 0 && len(c.Args) > 3 {
			end -= c.KS.Now()
		}
		c.Out.Bulk(c.KS.AppendImage(binary.LittleEndian.AppendUint64(nil, uint64(end)), r))
	}
}

// ImageExpiry returns the expiry in an image.
func ImageExpiry(image []byte) int64 { return int64(binary.LittleEndian.Uint64(image)) }

// SetImageExpiry changes the expiry in an image.
func SetImageExpiry(image []byte, at int64) { binary.LittleEndian.PutUint64(image, uint64(at)) }

// withinReach tells whether a key is as small, and lives as long, as was asked for.
func withinImageLimits(c *engine.Ctx, r data.Ref) bool {
	limit, _ := num.ParseInt(c.Args[2]) // both are a program's
	minTTL, _ := num.ParseInt(c.Args[3])
	size := int64(len(c.KS.Arena.Val(r)))
	if o := c.KS.Object(r); o != nil {
		if o.Kind() == keyspace.Stream {
			return false // most commands on it depend on the time
		}
		size = o.MemBytes()
	}
	end := c.KS.Expiry(r)
	return size <= limit && (end == 0 || end >= c.KS.Now()+minTTL)
}

// ~put <key> <image> <event> makes the image the key's value, whatever the key
// held. It replies nothing.
var stepPutSpec = keyStep(293, "~put", 4, command.Write|command.DenyOOM, command.OW|command.Update)

func stepPut(c *engine.Ctx, makers *keyspace.Makers) {
	image := c.Args[2]
	if r := c.KS.Peek(&c.Key); r != 0 {
		c.KS.Remove(&c.Key, r) // as in Redis the key is a new one
	}
	c.KS.PutImage(&c.Key, makers, image[imageHeader:], ImageExpiry(image))
	notifyStored(c, c.Key, string(c.Args[3]))
}

// ~drop <key> <event> removes a key whose image was taken. It replies nothing.
var stepDropSpec = keyStep(272, "~drop", 3, command.Write, command.RM|command.Delete)

func stepDrop(c *engine.Ctx) {
	if r := c.KS.Peek(&c.Key); r != 0 {
		c.KS.Remove(&c.Key, r)
		c.Changed(engine.NotifyGeneric, string(c.Args[2]))
	}
}
