package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var zrankSpec = command.Spec{
	Name:       "zrank",
	Number:     253,
	Group:      command.GroupSortedSet,
	Since:      "2.0.0",
	Summary:    "Returns a member's rank, counting from the lowest score",
	Complexity: "O(log(N)), where N is the size of the sorted set",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "member", Type: command.ArgString},
		{Name: "withscore", Type: command.ArgPureToken, Token: "WITHSCORE", Optional: true},
	},
	History: []command.Change{
		{Since: "7.2.0", Description: "Adds the `WITHSCORE` option."},
	},
}

func zrank(c *engine.Ctx) { writeRank(c, false) }

func writeRank(c *engine.Ctx, reverse bool) {
	withScore := len(c.Args) > 3
	if len(c.Args) > 4 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	if withScore && !c.ArgIs(3, "WITHSCORE") {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	z, r, ok := find(c)
	if !ok {
		return
	}
	found, rank := false, 0
	if r != 0 {
		rank, found = z.Rank(c.Args[2])
	}
	if found && reverse {
		rank = z.Len() - 1 - rank
	}
	switch {
	case found && withScore:
		c.Out.Array(2)
		c.Out.Int(int64(rank))
		c.Out.Double(z.Find(c.Args[2]).Score)
	case found:
		c.Out.Int(int64(rank))
	case withScore:
		c.Out.NullArray()
	default:
		c.Out.Null()
	}
}
