package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xrangeSpec = command.Spec{
	Name:       "xrange",
	Number:     350,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Returns the stream entries between two IDs",
	Complexity: "O(log(N)+M), where N is the length of the stream and M is the number of entries returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgString},
		{Name: "end", Type: command.ArgString},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Accepts exclusive ranges."},
	},
}

func xrange(c *engine.Ctx) { replyRange(c, 2, 3, false) }

// replyRange implements XRANGE, or XREVRANGE if reverse is set. from and to are the argument indexes of the lower and
// upper bounds.
func replyRange(c *engine.Ctx, from, to int, reverse bool) {
	first, ok := parseRangeStart(c, from)
	if !ok {
		return
	}
	last, ok := parseRangeEnd(c, to)
	if !ok {
		return
	}
	count := int64(-1)
	for i := 4; i < len(c.Args); i += 2 {
		if !c.ArgIs(i, "COUNT") || i+1 == len(c.Args) {
			c.Out.Error(reply.ErrSyntax)
			return
		}
		if count, ok = parseCount(c, i+1); !ok {
			return
		}
	}
	s, ok := find(c)
	switch {
	case !ok:
	case s == nil:
		c.Out.Array(0)
	case count == 0: // as in Redis, COUNT 0 gives a null rather than an empty array
		c.Out.NullArray()
	case !c.ExceedsBudget(s.entries.estimate(first, last, count) * entryCost):
		s.entries.writeRange(c.Out, first, last, reverse, max(count, 0))
	}
}
