package bitmap

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var bitcountSpec = command.Spec{
	Name:       "bitcount",
	Number:     4,
	Group:      command.GroupBitmap,
	Since:      "2.6.0",
	Summary:    "Counts the set bits in a string or in a range of it",
	Complexity: "O(N), where N is the number of bytes examined",
	Arity:      -2,
	Flags:      command.ReadOnly,
	ACL:        command.CatBitmap,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "start", Type: command.ArgInteger},
			{Name: "end", Type: command.ArgInteger},
			{Name: "index_unit", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
				{Name: "byte", Type: command.ArgPureToken, Token: "BYTE"},
				{Name: "bit", Type: command.ArgPureToken, Token: "BIT"},
			}},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `BYTE|BIT` option."},
	},
}

func bitcount(c *engine.Ctx) {
	r, ok := c.FindString()
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Int(0)
		return
	}
	var scratch [20]byte
	val := text(c, r, &scratch)
	if c.ExceedsBudget(len(val) / bytesPerElementCost) {
		return
	}
	switch len(c.Args) {
	case 2:
		c.Out.Int(popcount(val))
	case 4, 5:
		countRange(c, val)
	default:
		c.Out.Error(reply.ErrSyntax)
	}
}

func countRange(c *engine.Ctx, val []byte) {
	start, ok := c.Int(2)
	if !ok {
		return
	}
	end, ok := c.Int(3)
	if !ok {
		return
	}
	if start < 0 && end < 0 && start > end { // as in Redis, this is checked before the unit is parsed
		c.Out.Int(0)
		return
	}
	unit, ok := bitsPerUnit(c, 4)
	if !ok {
		return
	}
	from, to := bitRange(start, end, unit, len(val))
	c.Out.Int(countBits(val, from, to))
}

// bytesPerElementCost converts bytes to the unit of ExceedsBudget. Scanning this many bytes takes about as long as
// reading one collection element.
const bytesPerElementCost = 256

// bitsPerUnit parses argument i as BIT or BYTE. The default is BYTE.
func bitsPerUnit(c *engine.Ctx, i int) (unit int64, ok bool) {
	switch {
	case i >= len(c.Args) || c.ArgIs(i, "BYTE"):
		return 8, true
	case c.ArgIs(i, "BIT"):
		return 1, true
	}
	c.Out.Error(reply.ErrSyntax)
	return 0, false
}

// bitRange converts an inclusive range of units into the bit range [from, to) of a string of n bytes. Negative indexes
// count from the end.
func bitRange(start, end, unit int64, n int) (from, to int64) {
	total := int64(n) * 8 / unit
	if start < 0 {
		start = max(start+total, 0)
	}
	if end < 0 {
		end = max(end+total, 0)
	}
	end = min(end, total-1)
	if start > end {
		return 0, 0
	}
	return start * unit, (end + 1) * unit
}
