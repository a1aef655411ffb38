package bitmap

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var bitposSpec = command.Spec{
	Name:       "bitpos",
	Number:     8,
	Group:      command.GroupBitmap,
	Since:      "2.8.7",
	Summary:    "Returns the position of the first 0 or 1 bit in a string",
	Complexity: "O(N), where N is the number of bytes examined",
	Arity:      -3,
	Flags:      command.ReadOnly,
	ACL:        command.CatBitmap,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "bit", Type: command.ArgInteger},
		{Name: "range", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "start", Type: command.ArgInteger},
			{Name: "end-unit-block", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
				{Name: "end", Type: command.ArgInteger},
				{Name: "unit", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
					{Name: "byte", Type: command.ArgPureToken, Token: "BYTE"},
					{Name: "bit", Type: command.ArgPureToken, Token: "BIT"},
				}},
			}},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `BYTE|BIT` option."},
	},
}

func bitpos(c *engine.Ctx) {
	bit, ok := c.Int(2)
	if !ok {
		return
	}
	if bit != 0 && bit != 1 {
		c.Out.Error(errBitArg)
		return
	}
	s, ok := parsePosSpan(c)
	if !ok {
		return
	}
	r, ok := c.FindString()
	if !ok {
		return
	}
	if r == 0 { // a missing key is all zeros, so the reply is 0 for bit 0 and -1 for bit 1
		c.Out.Int(-bit)
		return
	}
	var scratch [20]byte
	val := text(c, r, &scratch)
	from, to := s.bits(len(val))
	if c.ExceedsBudget(int((to - from) / 8 / bytesPerElementCost)) {
		return
	}
	pos := findBit(val, from, to, bit == 1)
	// Without an explicit end, the string is treated as if it were followed by zeros.
	if pos < 0 && bit == 0 && len(c.Args) < 5 && from < to {
		pos = int64(len(val)) * 8
	}
	c.Out.Int(pos)
}

// parsePosSpan parses [start [end [BYTE|BIT]]]. On failure it writes the error reply. Unlike BITCOUNT, BITPOS checks
// the unit before the end.
func parsePosSpan(c *engine.Ctx) (s span, ok bool) {
	if len(c.Args) > 6 {
		c.Out.Error(reply.ErrSyntax)
		return s, false
	}
	s = wholeString
	ok = optionalInt(c, 3, &s.start) && s.parseUnit(c, 5) && optionalInt(c, 4, &s.end)
	return s, ok
}
