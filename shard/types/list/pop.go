package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var lpopSpec = command.Spec{
	Name:       "lpop",
	Number:     127,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Removes and returns elements from the head of a list",
	Complexity: "O(N), where N is the number of elements returned",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Since: "6.2.0", Optional: true},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `count` argument."},
	},
}

var rpopSpec = command.Spec{
	Name:       "rpop",
	Number:     173,
	Group:      command.GroupList,
	Since:      "1.0.0",
	Summary:    "Removes and returns elements from the tail of a list",
	Complexity: "O(N), where N is the number of elements returned",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Since: "6.2.0", Optional: true},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `count` argument."},
	},
}

func lpop(c *engine.Ctx) { pop(c, left) }

func rpop(c *engine.Ctx) { pop(c, right) }

// pop implements LPOP and RPOP. Without a count, it removes one element and replies with a bulk string. With a count,
// it removes up to that many elements and replies with an array.
func pop(c *engine.Ctx, side end) {
	if len(c.Args) > 3 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	hasCount, n := len(c.Args) == 3, int64(1)
	if hasCount {
		var ok bool
		if n, ok = nonNegativeArg(c, 2, errNotPositive); !ok {
			return
		}
	}
	l, r, ok := find(c)
	switch {
	case !ok:
	case r == 0 && hasCount:
		c.Out.NullArray()
	case r == 0:
		c.Out.Null()
	case n == 0:
		c.Out.Array(0)
	case c.ExceedsBudget(int(min(n, int64(l.Len())))):
	case c.ExceedsReplyRoom(r) && !mayPop(c, &l, side, n):
	case hasCount:
		popArray(c, &l, side, n)
	default:
		popOne(c, &l, side)
	}
}

// mayPop is engine.Ctx.MayReturn for up to n elements at the given end.
func mayPop(c *engine.Ctx, l *List, side end, n int64) bool {
	size := 0
	l.walk(side, int(min(n, int64(l.Len()))), func(v listpack.Value) { size += len(v.Str) + reply.BulkOverhead })
	return c.MayReturn(size)
}

func popOne(c *engine.Ctx, l *List, side end) {
	outermost := l.cursorFrom(side)
	writeValue(c.Out, outermost.Value())
	removeFromEnd(c, l, side, 1)
}

// popArray removes up to n > 0 elements and replies with them in the order of removal.
func popArray(c *engine.Ctx, l *List, side end, n int64) {
	count := int(min(n, int64(l.Len())))
	c.Out.Array(count)
	l.walk(side, count, func(v listpack.Value) { writeValue(c.Out, v) })
	removeFromEnd(c, l, side, count)
}

// removeFromEnd removes n elements from the given end, and deletes the key if none would remain.
func removeFromEnd(c *engine.Ctx, l *List, side end, n int) {
	if n < l.Len() {
		l.Drop(side, n)
		c.Changed(engine.NotifyList, side.popEvent())
		return
	}
	c.Changed(engine.NotifyList, side.popEvent())
	c.DeleteEmpty()
}
