package array

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var arscanSpec = command.Spec{
	Name:       "arscan",
	Number:     705,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the elements of an array in a range of indexes, with their indexes",
	Complexity: "O(N), where N is the number of elements returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "end", Type: command.ArgInteger},
		{Name: "limit", Type: command.ArgInteger, Token: "LIMIT", Optional: true},
	},
}

func arscan(c *engine.Ctx) {
	s, ok := spanArgs(c)
	if !ok {
		return
	}
	limit, ok := scanLimit(c)
	if !ok {
		return
	}
	a, ok := find(c)
	n := min(limit, a.elements.CountRange(s.bounds()))
	if !ok || c.ExceedsBudget(n) {
		return
	}
	c.Out.Array(n)
	a.elements.Each(s.first, s.last, func(index uint64, val []byte) bool {
		writeEntry(c.Out, index, val)
		n--
		return n > 0 && !c.Out.Exceeded()
	})
}

// scanLimit parses the optional LIMIT of ARSCAN. On failure it writes the error.
func scanLimit(c *engine.Ctx) (limit int, ok bool) {
	switch {
	case len(c.Args) == 4:
		return math.MaxInt, true
	case len(c.Args) != 6:
		c.Out.Error(reply.WrongArity(c.Name))
	case !c.ArgIs(4, "LIMIT"):
		c.Out.Error(reply.ErrSyntax)
	default:
		return limitArg(c, 5)
	}
	return 0, false
}
