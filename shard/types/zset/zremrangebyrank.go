package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var zremrangebyrankSpec = command.Spec{
	Name:       "zremrangebyrank",
	Number:     256,
	Group:      command.GroupSortedSet,
	Since:      "2.0.0",
	Summary:    "Removes the members within a range of ranks",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members removed",
	Arity:      4,
	Flags:      command.Write,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "stop", Type: command.ArgInteger},
	},
}

func zremrangebyrank(c *engine.Ctx) {
	start, ok := c.Int(2)
	if !ok {
		return
	}
	stop, ok := c.Int(3)
	if !ok {
		return
	}
	removeWindow(c, "zremrangebyrank", func(z ZSet) Window { return z.rankWindow(start, stop, false) })
}

// removeWindow removes the elements that selectWindow returns, and replies with the number removed.
func removeWindow(c *engine.Ctx, event string, selectWindow func(ZSet) Window) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	var w Window
	if r != 0 {
		if w = selectWindow(z); c.ExceedsChangeBudget(w.N) {
			return
		}
	}
	if w.N > 0 {
		z.RemoveWindow(w)
		z.Store()
		c.Changed(engine.NotifyZSet, event)
		deleteIfEmpty(c, &z)
	}
	c.Out.Int(int64(w.N))
}
