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
		{Name: "range", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "start", Type: command.ArgInteger},
			{Name: "end", Type: command.ArgInteger},
			{Name: "unit", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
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
	s, ok := parseCountSpan(c)
	if !ok {
		return
	}
	r, ok := c.FindString()
	if !ok {
		return
	}
	var scratch [20]byte
	val := text(c, r, &scratch)
	switch from, to := s.bits(len(val)); {
	case s.start < 0 && s.end < 0 && s.start > s.end: // both would otherwise be clamped to the first unit
		c.Out.Int(0)
	case !c.ExceedsBudget(int((to - from) / 8 / bytesPerElementCost)):
		c.Out.Int(countBits(val, from, to))
	}
}

// parseCountSpan parses [start [end [BYTE|BIT]]]. Redis requires an end after a start, but Valkey does not. On failure
// it writes the error reply.
func parseCountSpan(c *engine.Ctx) (s span, ok bool) {
	if len(c.Args) > 5 {
		c.Out.Error(reply.ErrSyntax)
		return s, false
	}
	s = wholeString
	ok = optionalInt(c, 2, &s.start) && optionalInt(c, 3, &s.end) && s.parseUnit(c, 4)
	return s, ok
}

// bytesPerElementCost converts bytes to the unit of ExceedsBudget. Scanning this many bytes takes about as long as
// reading one collection element.
const bytesPerElementCost = 256

// span is an inclusive range of bytes or bits. Negative indexes count from the end of the string.
type span struct {
	start, end int64
	unit       int64 // bits per index
}

var wholeString = span{start: 0, end: -1, unit: 8}

// optionalInt parses argument i into n, if there is such an argument. On failure it writes the error reply.
func optionalInt(c *engine.Ctx, i int, n *int64) (ok bool) {
	if i >= len(c.Args) {
		return true
	}
	*n, ok = c.Int(i)
	return ok
}

// parseUnit parses argument i as BIT or BYTE, if there is such an argument. On failure it writes the error reply.
func (s *span) parseUnit(c *engine.Ctx, i int) bool {
	switch {
	case i >= len(c.Args) || c.ArgIs(i, "BYTE"):
	case c.ArgIs(i, "BIT"):
		s.unit = 1
	default:
		c.Out.Error(reply.ErrSyntax)
		return false
	}
	return true
}

// bits returns the bit range [from, to) that the span selects in a string of n bytes.
func (s span) bits(n int) (from, to int64) {
	total := int64(n) * 8 / s.unit
	if s.start < 0 {
		s.start = max(s.start+total, 0)
	}
	if s.end < 0 {
		s.end = max(s.end+total, 0)
	}
	s.end = min(s.end, total-1)
	if s.start > s.end {
		return 0, 0
	}
	return s.start * s.unit, (s.end + 1) * s.unit
}
