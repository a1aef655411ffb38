package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var zpopminSpec = command.Spec{
	Name:       "zpopmin",
	Number:     247,
	Group:      command.GroupSortedSet,
	Since:      "5.0.0",
	Summary:    "Removes and returns the members with the lowest scores",
	Complexity: "O(log(N)*M), where N is the size of the sorted set and M is the number of members removed",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Optional: true},
	},
}

const errNotPositive reply.Error = "ERR value is out of range, must be positive"

func zpopmin(c *engine.Ctx) { pop(c, popMin) }

// popEnd is the end from which elements are popped.
type popEnd bool

const (
	popMin popEnd = false
	popMax popEnd = true
)

func (e popEnd) event() string {
	if e == popMax {
		return "zpopmax"
	}
	return "zpopmin"
}

// pop implements ZPOPMIN and ZPOPMAX. If a count is given, the elements are returned as pairs in RESP3.
func pop(c *engine.Ctx, side popEnd) {
	if len(c.Args) > 3 {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	count := int64(1)
	if len(c.Args) == 3 {
		var ok bool
		if count, ok = num.ParseInt(c.Args[2]); !ok || count < 0 {
			c.Out.Error(errNotPositive)
			return
		}
	}
	z, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 || count == 0 {
		c.Out.Array(0)
		return
	}
	w := z.popWindow(side, count)
	if c.ExceedsChangeBudget(w.N) || c.ExceedsReplyRoom(r) && !mayPop(c, &z, w) {
		return
	}
	if len(c.Args) == 3 {
		writeWindow(c, &z, w, bool(side), true)
	} else {
		c.Out.Array(2)
		writeFlat(c, &z, w)
	}
	removePopped(c, &z, w, side)
}

// mayPop is engine.Ctx.MayReturn for the members and scores of a window.
func mayPop(c *engine.Ctx, z *ZSet, w Window) bool {
	size := 0
	for it := z.walk(w, false); it.remaining > 0; it.advance() {
		size += len(it.Member()) + 2*reply.BulkOverhead
	}
	return c.MayReturn(size)
}

// popWindow returns the window of up to count elements at the given end.
func (z *ZSet) popWindow(side popEnd, count int64) Window {
	n := z.Len()
	if count > int64(n) {
		count = int64(n)
	}
	if side == popMax {
		return Window{First: n - int(count), N: int(count)}
	}
	return Window{First: 0, N: int(count)}
}

// writeFlat writes the member and score of a one-element window, without an array header.
func writeFlat(c *engine.Ctx, z *ZSet, w Window) {
	cur := z.At(w.First)
	c.Out.Bulk(cur.Member())
	c.Out.Double(cur.Score())
}

func removePopped(c *engine.Ctx, z *ZSet, w Window, side popEnd) {
	z.RemoveWindow(w)
	z.Store()
	c.Changed(engine.NotifyZSet, side.event())
	deleteIfEmpty(c, z)
}
