package bitmap

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/str"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &bitcountSpec, Run: bitcount},
	{Spec: &bitfieldSpec, Run: bitfield},
	{Spec: &bitfieldRoSpec, Run: bitfieldRO},
	{Spec: &bitposSpec, Run: bitpos},
	{Spec: &getbitSpec, Run: getbit},
	{Spec: &setbitSpec, Run: setbit},
}

// Error replies specific to the bitmap commands.
const (
	errBitOffset reply.Error = "ERR bit offset is not an integer or out of range"
	errBitValue  reply.Error = "ERR bit is not an integer or out of range"
	errBitArg    reply.Error = "ERR The bit argument must be 1 or 0."
	errFieldType reply.Error = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported " +
		"but i64 is."
	errOverflow reply.Error = "ERR Invalid OVERFLOW type specified"
	errOnlyGet  reply.Error = "ERR BITFIELD_RO only supports the GET subcommand"
)

// parseOffset parses a bit offset. If width is not 0, it also accepts "#n", which means n*width. On failure it writes
// the error reply.
func parseOffset(c *engine.Ctx, arg []byte, width int64) (bitOffset int64, ok bool) {
	multiplier := int64(1)
	if width > 0 && len(arg) > 0 && arg[0] == '#' {
		arg, multiplier = arg[1:], width
	}
	n, ok := num.ParseInt(arg)
	// n is checked against the limit first, because the multiplication could overflow.
	if !ok || n < 0 || n>>3 >= c.Cfg.MaxBulkLen || n*multiplier>>3 >= c.Cfg.MaxBulkLen {
		c.Out.Error(errBitOffset)
		return 0, false
	}
	return n * multiplier, true
}

// growToBit creates or extends the key's string so that it includes the bit at offset last. It returns the string and
// reports whether it was created or extended. If the key holds another type or there is not enough memory, it writes
// the error reply and ok is false.
func growToBit(c *engine.Ctx, last int64) (val []byte, grew, ok bool) {
	r, ok := c.FindString()
	if !ok {
		return nil, false, false
	}
	n := int(last>>3) + 1
	var scratch [20]byte
	oldLen := len(text(c, r, &scratch))
	if !str.MayGrow(c, oldLen, n) {
		return nil, false, false
	}
	if r == 0 {
		val = c.KS.PutString(&c.Key, 0, keyspace.Edited, n, 0)
		data.ClearValue(val)
		return val, true, true
	}
	return str.Edit(c, r, n, n), n > oldLen, true
}

// edit prepares bits [pos, pos+n) of the key's string for modification and returns the whole string. The bits must
// already exist.
func edit(c *engine.Ctx, pos int64, n uint) []byte {
	return str.Edit(c, c.Find(), int(pos>>3), int((pos+int64(n)-1)>>3)+1)
}

// text returns the string in record r, or nil if r is 0.
func text(c *engine.Ctx, r data.Ref, scratch *[20]byte) []byte {
	if r == 0 {
		return nil
	}
	return c.StringBytes(r, scratch)
}
