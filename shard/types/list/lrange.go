package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var lrangeSpec = command.Spec{
	Name:    "lrange",
	Number:  131,
	Group:   command.GroupList,
	Since:   "1.0.0",
	Summary: "Returns the elements of a list between two indexes",
	Complexity: "O(S+N), where S is the distance from the nearer end to the start index and N is the number of " +
		"elements returned",
	Arity: 4,
	Flags: command.ReadOnly,
	ACL:   command.CatList,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "stop", Type: command.ArgInteger},
	},
}

func lrange(c *engine.Ctx) {
	start, stop, ok := rangeArgs(c)
	if !ok {
		return
	}
	l, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Array(0)
		return
	}
	first, n := span(start, stop, l.Len())
	if c.ExceedsBudget(n) {
		return
	}
	if c.Slice.IsFirst() {
		c.Out.Array(n)
	}
	skip, n := c.Slice.Window(n)
	if n == 0 {
		return
	}
	for cur := l.at(first + skip); n > 0; n-- {
		writeValue(c.Out, cur.Value())
		cur.Next()
	}
}

// rangeArgs parses the start and stop arguments. On failure it writes the error reply.
func rangeArgs(c *engine.Ctx) (start, stop int64, ok bool) {
	if start, ok = c.Int(2); !ok {
		return 0, 0, false
	}
	stop, ok = c.Int(3)
	return start, stop, ok
}

// span converts the inclusive range from start to stop into a first index and a count, for a list of the given length.
// Negative indexes count from the end.
func span(start, stop int64, length int) (first, n int) {
	size := int64(length)
	if start < 0 {
		start = max(start+size, 0)
	}
	if stop < 0 {
		stop += size
	}
	stop = min(stop, size-1)
	if start > stop {
		return 0, 0
	}
	return int(start), int(stop-start) + 1
}
