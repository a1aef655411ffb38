package scan

import (
	"strconv"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// defaultCount is the number of elements that a call examines if COUNT is not given.
const defaultCount = 10

// Options holds the options that follow the cursor.
type Options struct {
	Count     int64
	NamesOnly bool   // leave out the values
	pattern   []byte // nil matches everything
}

// ParseCursor parses a cursor as Redis does; see num.ParseUint.
func ParseCursor(b []byte) (cursor uint64, ok bool) { return num.ParseUint(b) }

// Parse parses the options starting at argument i. On failure it writes the error reply.
func Parse(c *engine.Ctx, i int) (o Options, ok bool) {
	o.Count = defaultCount
	for ; i < len(c.Args); i += 2 {
		switch {
		case c.Name == "zscan" && c.ArgIs(i, "NOSCORES"): // only Valkey has this option
			o.NamesOnly = true
			i--
		case c.ArgIs(i, "NOVALUES"):
			if o.NamesOnly = c.Name == "hscan"; !o.NamesOnly {
				c.Out.Error(reply.ErrNoValues)
				return o, false
			}
			i-- // The option has no argument.
		case i+1 == len(c.Args):
			c.Out.Error(reply.ErrSyntax)
			return o, false
		case c.ArgIs(i, "COUNT"):
			if o.Count, ok = c.Int(i + 1); !ok {
				return o, false
			}
			if o.Count < 1 {
				c.Out.Error(reply.ErrSyntax)
				return o, false
			}
		case c.ArgIs(i, "MATCH"):
			if o.pattern = c.Args[i+1]; glob.TooComplex(o.pattern) {
				c.Out.Error(reply.ErrPatternTooComplex)
				return o, false
			}
			if string(o.pattern) == "*" {
				o.pattern = nil
			}
		default:
			c.Out.Error(reply.ErrSyntax)
			return o, false
		}
	}
	return o, true
}

// Matches reports whether an element matches the MATCH pattern.
func (o *Options) Matches(element []byte) bool {
	return o.pattern == nil || glob.Match(o.pattern, element, false)
}

// ExceedsBudget is engine.Ctx.ExceedsBudget for ScanTable.
func (o *Options) ExceedsBudget(c *engine.Ctx, t *data.Table) bool {
	return c.ExceedsBudget(int(min(o.Count, int64(t.Len()))))
}

// ScanTable scans one page of t, starting at cursor. It returns the next cursor, which is 0 at the end, and the
// matching records.
func (o *Options) ScanTable(c *engine.Ctx, t *data.Table, cursor uint64) (next uint64, found []data.Ref) {
	// COUNT can be any positive int64, but a count above the table's size has no further effect.
	want := int(min(o.Count, int64(t.Len())+1))
	if o.pattern == nil {
		found = make([]data.Ref, 0, want)
	}
	next, done := t.ScanPage(c.KS.Arena, c.KS.Hasher(), cursor, want, func(r data.Ref) {
		if o.Matches(c.KS.Arena.Key(r)) {
			found = append(found, r)
		}
	})
	if done {
		next = 0
	}
	return next, found
}

// WriteHeader writes the start of the reply: the next cursor and the array header for the given number of values.
func WriteHeader(c *engine.Ctx, next uint64, values int) {
	writeCursor(c, next)
	c.Out.Array(values)
}

// WriteOnlyPage writes the reply of a scan that completes in one call. write must write the values and return their
// number.
func WriteOnlyPage(c *engine.Ctx, write func() (values int)) {
	writeCursor(c, 0)
	start := len(c.Out.Buf)
	c.Out.ArrayAt(start, write())
}

func writeCursor(c *engine.Ctx, next uint64) {
	var digits [num.MaxIntLen]byte
	c.Out.Array(2)
	c.Out.Bulk(strconv.AppendUint(digits[:0], next, 10))
}
