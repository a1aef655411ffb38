package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/cursor"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

var aggregateSpec = command.Spec{
	Name:       "ft.aggregate",
	Number:     920,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.1.0",
	Summary:    "Transforms, groups and sorts the documents of an index that match a query",
	Complexity: "O(N log N), where N is the number of matches",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		stringArg("index"), stringArg("query"),
		optionArg("VERBATIM"), optionArg("ADDSCORES"),
		optionArg("SCORER", stringArg("scorer")),
		listArg("LOAD", "field"),
		listArg("GROUPBY", "property"),
		reduceArg,
		listArg("SORTBY", "property-or-direction"),
		optionArg("MAX", integerArg("num")),
		applyArg,
		optionArg("FILTER", stringArg("expression")),
		optionArg("LIMIT", integerArg("offset"), integerArg("num")),
		optionArg("WITHCURSOR",
			optionArg("COUNT", integerArg("rows")), optionArg("MAXIDLE", integerArg("milliseconds"))),
		optionArg("TIMEOUT", integerArg("milliseconds")),
		listArg("PARAMS", "name-or-value"),
		optionArg("DIALECT", integerArg("dialect")),
	},
}

var (
	reduceArg = optionArg("REDUCE", stringArg("function"), integerArg("count"),
		command.Arg{Name: "argument", Type: command.ArgString, Optional: true, Multiple: true},
		optionArg("AS", stringArg("name")))
	applyArg = optionArg("APPLY", stringArg("expression"), optionArg("AS", stringArg("name")))
)

func aggregate(t *saga.Tx) {
	if t.Mode().Coordinated() { // A later restart would make the nodes repeat their work.
		t.Mode().RestartIfInterleaved()
		t.Mode().RestartIfOnEventLoop()
	}
	runQueryWith(t, func(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
		c, err := pipeline.ParseAggregate(def, args, env)
		if a, ok := c.(*pipeline.Aggregate); ok && a.Cursor != nil {
			return withCursor{a, t, def}, nil
		}
		return c, err
	})
}

// withCursor is an aggregation that replies with its first page, and leaves the rest in a cursor on this node.
type withCursor struct {
	*pipeline.Aggregate
	t   *saga.Tx
	def *schema.Index
}

// Coordinate implements call.Call. If the call is rolled back, nobody learns the cursor's ID. The cursor then expires,
// unless the next attempt replaces it.
func (a withCursor) Coordinate(parts call.Parts, budget *work.Budget, out *reply.Writer) error {
	result, err := a.Compute(parts, budget)
	if err != nil {
		return err
	}
	env := a.t.Env()
	id := cursor.NewID(env.Topology.Load().Self, a.t.Random())
	rest, page := cursor.New(id, string(a.t.Args[1]), a.def, result, *a.Cursor, env.Shards.Search.Settings.Load())
	if err := page.Write(out, budget); err != nil || page.Next == 0 {
		return err
	}
	return env.Shards.Search.Cursors.Add(rest, env.Clock.Elapsed(), env.Shards.Config().MaxClientBytes)
}
