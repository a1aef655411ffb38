package ft

import "github.com/troupedb/troupe/shard/command"

var hybridSpec = command.Spec{
	Name:       "ft.hybrid",
	Number:     930,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "8.4.0",
	Summary:    "Ranks the documents of an index by both a text query and their distance from a vector",
	Complexity: "The sum of the complexities of the two searches",
	Arity:      -7,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		stringArg("index"),
		{Name: "search", Type: command.ArgBlock, Token: "SEARCH", Args: []command.Arg{
			stringArg("query"),
			optionArg("SCORER", stringArg("scorer")),
			optionArg("YIELD_SCORE_AS", stringArg("name")),
		}},
		{Name: "vsim", Type: command.ArgBlock, Token: "VSIM", Args: []command.Arg{
			stringArg("field"), stringArg("parameter"),
			listArg("KNN", "name-or-value"), listArg("RANGE", "name-or-value"),
			optionArg("FILTER", stringArg("query")),
			optionArg("YIELD_SCORE_AS", stringArg("name")),
		}},
		optionArg("COMBINE", listArg("RRF", "name-or-value"), listArg("LINEAR", "name-or-value")),
		listArg("LOAD", "field"),
		listArg("GROUPBY", "property"),
		reduceArg,
		applyArg,
		listArg("SORTBY", "property-or-direction"),
		optionArg("NOSORT"),
		optionArg("FILTER", stringArg("expression")),
		optionArg("LIMIT", integerArg("offset"), integerArg("num")),
		listArg("PARAMS", "name-or-value"),
		optionArg("TIMEOUT", integerArg("milliseconds")),
	},
}
