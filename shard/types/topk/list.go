package topk

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var listSpec = command.Spec{
	Name:       "topk.list",
	Number:     821,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Returns the items of a top-k list, most frequent first",
	Complexity: "O(K log K) for a list of K",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTopK,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "withcount", Type: command.ArgPureToken, Token: withCount, Optional: true},
	},
}

const withCount = "WITHCOUNT"

const errListOption reply.Error = "WITHCOUNT keyword expected"

// sortWork is the work of sorting one item.
const sortWork = 16

// list accepts any prefix of its option, as RedisBloom does.
func list(c *engine.Ctx) {
	if len(c.Args) > 3 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	withCounts := len(c.Args) == 3
	if withCounts && !c.ArgIs(2, withCount[:min(len(c.Args[2]), len(withCount))]) {
		c.Out.Error(errListOption)
		return
	}
	v, ok := sketch.Open(c, Kind, errNoKey)
	if !ok {
		return
	}
	s := heavykeeper.Open(v.Bytes())
	if !c.ExceedsBudget(int(s.K) * sortWork) {
		writeItems(c.Out, s.Top(), withCounts)
	}
}

func writeItems(out *reply.Writer, items []heavykeeper.Item, withCounts bool) {
	if withCounts {
		out.Array(2 * len(items))
	} else {
		out.Array(len(items))
	}
	for _, item := range items {
		out.Bulk(item.Name)
		if withCounts {
			out.Int(int64(item.Count))
		}
	}
}
