package ft

import (
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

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
