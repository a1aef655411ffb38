package array

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var arlastitemsSpec = command.Spec{
	Name:       "arlastitems",
	Number:     698,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the values that precede an array's insert index",
	Complexity: "O(N), where N is the number of values returned",
	Arity:      -3,
	Flags:      command.ReadOnly,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger},
		{Name: "rev", Type: command.ArgPureToken, Token: "REV", Optional: true},
	},
}

const errCount reply.Error = "ERR invalid COUNT"

func arlastitems(c *engine.Ctx) {
	count, ok := num.ParseInt(c.Args[2])
	switch {
	case !ok:
		c.Out.Error(errCount)
	case count <= 0: // as in Redis, nothing else is checked
		c.Out.Array(0)
	case len(c.Args) > 4:
		c.Out.Error(reply.WrongArity(c.Name))
	case len(c.Args) == 4 && !c.ArgIs(3, "REV"):
		c.Out.Error(reply.ErrSyntax)
	default:
		writeLastItems(c, count, len(c.Args) == 4)
	}
}

// writeLastItems replies with the values of the count indexes before the insert index, or of as many as the array has
// elements. The array is read as a ring, in which its last index precedes index 0.
func writeLastItems(c *engine.Ctx, count int64, newestFirst bool) {
	a, ok := find(c)
	n := uint64(min(count, int64(a.elements.Count())))
	if !ok || c.ExceedsBudget(int(n)) {
		return
	}
	c.Out.Array(int(n))
	spans, unwrapped := make([]span, 0, 2), min(n, a.next) // from the oldest to the newest
	if wrapped := n - unwrapped; wrapped > 0 {
		spans = append(spans, span{a.length() - wrapped, a.length() - 1})
	}
	if unwrapped > 0 {
		spans = append(spans, span{a.next - unwrapped, a.next - 1})
	}
	if newestFirst {
		slices.Reverse(spans)
	}
	for _, s := range spans {
		if newestFirst {
			s.first, s.last = s.last, s.first
		}
		a.writeSpan(c.Out, s)
	}
}
