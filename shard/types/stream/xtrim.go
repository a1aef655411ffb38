package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xtrimSpec = command.Spec{
	Name:       "xtrim",
	Number:     355,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Removes the oldest entries from a stream",
	Complexity: "O(N), where N is the number of entries removed",
	Arity:      -4,
	Flags:      command.Write | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Delete),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "trim", Type: command.ArgBlock, Args: []command.Arg{
			{Name: "strategy", Type: command.ArgOneOf, Args: []command.Arg{
				{Name: "maxlen", Type: command.ArgPureToken, Token: "MAXLEN"},
				{Name: "minid", Type: command.ArgPureToken, Token: "MINID", Since: "6.2.0"},
			}},
			{Name: "operator", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
				{Name: "equal", Type: command.ArgPureToken, Token: "="},
				{Name: "approximately", Type: command.ArgPureToken, Token: "~"},
			}},
			{Name: "threshold", Type: command.ArgString},
			{Name: "count", Type: command.ArgInteger, Token: "LIMIT", Since: "6.2.0", Optional: true},
			policyArg,
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `MINID` and `LIMIT` options."},
		{Since: "8.2.0", Description: "Adds the `KEEPREF`, `DELREF` and `ACKED` options."},
	},
}

func xtrim(c *engine.Ctx) {
	var t trim
	for i := 2; i < len(c.Args); {
		next, ok := t.parseOption(c, i)
		if !ok {
			return
		}
		if next == i {
			c.Out.Error(reply.ErrSyntax)
			return
		}
		i = next
	}
	if t.strategy == trimNone && t.limit == 0 {
		c.Out.Error(errNoTrim)
		return
	}
	if !t.check(c) {
		return
	}
	s, ok := find(c)
	if !ok || t.exceedsBudget(c, s) {
		return
	}
	removed := int64(0)
	if s != nil {
		removed = t.run(s)
	}
	if removed > 0 {
		c.Changed(engine.NotifyStream, "xtrim")
	}
	c.Out.Int(removed)
}
