package list

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// This file implements the steps (internal single-key commands) behind the multi-key list commands. Their arguments are
// generated internally and are always valid.

// ~lpopfirst key LEFT|RIGHT [count] replies with [key, element] or, with a count, with [key, [element, ...]]. It writes
// nothing if the list does not exist. It is also used to serve blocked clients.
var popFirstSpec = command.Spec{
	Name:   "~lpopfirst",
	Number: 289,
	Group:  command.GroupList,
	Arity:  -3,
	Flags:  command.Write | command.Fast | command.Internal,
	Keys:   command.Key1(command.RW | command.Access | command.Delete),
	Route:  command.RouteSingle,
}

func popFirst(c *engine.Ctx) {
	l, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	n := int64(1)
	if len(c.Args) > 3 {
		n, _ = num.ParseInt(c.Args[3])
	}
	if c.ExceedsBudget(int(min(n, int64(l.Len())))) || c.ExceedsReplyRoom(r) && !mayPop(c, &l, parseEnd(c.Args[2]), n) {
		return
	}
	c.Out.Array(2)
	c.Out.Bulk(c.Key.Name)
	if len(c.Args) == 3 {
		popOne(c, &l, parseEnd(c.Args[2]))
		return
	}
	popArray(c, &l, parseEnd(c.Args[2]), n)
}

// ~lrotate key LEFT|RIGHT LEFT|RIGHT implements LMOVE when the source and destination are the same key. It writes
// nothing if the list does not exist.
var rotateSpec = command.Spec{
	Name:   "~lrotate",
	Number: 290,
	Group:  command.GroupList,
	Arity:  4,
	Flags:  command.Write | command.DenyOOM | command.Internal,
	Keys:   command.Key1(command.RW | command.Access | command.Delete | command.Insert),
	Route:  command.RouteSingle,
}

func rotate(c *engine.Ctx) {
	l, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	from, to := parseEnd(c.Args[2]), parseEnd(c.Args[3])
	outermost := l.cursorFrom(from)
	val := outermost.Value().Append(nil)
	// Push first, so that a list of one element never becomes empty.
	l.Push(c.Cfg, to, val)
	l.Drop(from, 1)
	c.Changed(engine.NotifyList, to.pushEvent())
	c.Changed(engine.NotifyList, from.popEvent())
	c.SignalReady()
	c.Out.Bulk(val)
}
