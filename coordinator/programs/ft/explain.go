package ft

import (
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

var (
	explainSpec    = newExplainSpec("ft.explain", 946, "Returns the clauses of a query as text")
	explainCLISpec = newExplainSpec("ft.explaincli", 947, "Returns the clauses of a query as a list of lines")
)

func newExplainSpec(name string, number uint16, summary string) command.Spec {
	return command.Spec{
		Name:       name,
		Number:     number,
		Group:      command.GroupModule,
		Module:     command.SearchModule,
		Since:      "1.0.0",
		Summary:    summary,
		Complexity: "O(N), where N is the size of the query",
		Arity:      -3,
		Flags:      command.ReadOnly | command.Module,
		ACL:        command.CatSearch,
		Route:      command.RouteBroadcast,
		Args:       []command.Arg{stringArg("index"), stringArg("query"), optionArg("DIALECT", integerArg("dialect"))},
	}
}

var profileSpec = command.Spec{
	Name:       "ft.profile",
	Number:     945,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "2.2.0",
	Summary:    "Runs a query, and returns its reply with the counts and times of its stages on each node",
	Complexity: "That of the query",
	Arity:      -5,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		stringArg("index"), stringArg("search-or-aggregate-or-hybrid"), optionArg("LIMITED"),
		{Name: "argument", Type: command.ArgString, Token: "QUERY", Multiple: true},
	},
}

// profile runs outside any batch, because the times would include those of the other queries.
func profile(t *saga.Tx) {
	t.Mode().RestartIfInterleaved()
	runQuery(t)
}

// host implements call.Host.
type host struct{ env *saga.Env }

func (h host) Elapsed() time.Duration { return h.env.Clock.Elapsed() }

func (h host) Name() string {
	topo := h.env.Topology.Load()
	return topo.NameOf(topo.Self)
}
