package ft

import (
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

var searchSpec = command.Spec{
	Name:       "ft.search",
	Number:     910,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Returns the documents of an index that match a query",
	Complexity: "O(N log L), where N is the number of matches and L is the sum of the offset and the limit",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args: []command.Arg{
		stringArg("index"), stringArg("query"),
		optionArg("NOCONTENT"), optionArg("VERBATIM"), optionArg("NOSTOPWORDS"),
		optionArg("WITHSCORES"), optionArg("WITHPAYLOADS"), optionArg("WITHSORTKEYS"),
		optionArg("FILTER", stringArg("field"), stringArg("min"), stringArg("max")),
		optionArg("GEOFILTER",
			stringArg("field"), stringArg("lon"), stringArg("lat"), stringArg("radius"), stringArg("unit")),
		listArg("INKEYS", "key"), listArg("INFIELDS", "field"), listArg("RETURN", "field"),
		optionArg("SUMMARIZE", listArg("FIELDS", "field"), optionArg("FRAGS", integerArg("num")),
			optionArg("LEN", integerArg("words")), optionArg("SEPARATOR", stringArg("separator"))),
		optionArg("HIGHLIGHT", listArg("FIELDS", "field"), optionArg("TAGS", stringArg("open"), stringArg("close"))),
		optionArg("EXPLAINSCORE"),
		optionArg("SLOP", integerArg("slop")),
		optionArg("TIMEOUT", integerArg("milliseconds")),
		optionArg("INORDER"),
		optionArg("LANGUAGE", stringArg("language")),
		optionArg("SCORER", stringArg("scorer")),
		optionArg("PAYLOAD", stringArg("payload")),
		optionArg("SORTBY", stringArg("field"), optionArg("DESC")),
		optionArg("LIMIT", integerArg("offset"), integerArg("num")),
		listArg("PARAMS", "name-or-value"),
		optionArg("DIALECT", integerArg("dialect")),
	},
}

var infoSpec = command.Spec{
	Name:       "ft.info",
	Number:     911,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Returns the definition, the size and the indexing progress of an index",
	Complexity: "O(K) for K fields",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("index")},
}

func stringArg(name string) command.Arg  { return command.Arg{Name: name, Type: command.ArgString} }
func integerArg(name string) command.Arg { return command.Arg{Name: name, Type: command.ArgInteger} }

// optionArg describes an optional keyword and the values that follow it.
func optionArg(token string, values ...command.Arg) command.Arg {
	arg := command.Arg{Name: strings.ToLower(token), Type: command.ArgPureToken, Token: token, Optional: true}
	if len(values) > 0 {
		arg.Type, arg.Args = command.ArgBlock, values
	}
	return arg
}

// listArg describes an optional keyword that is followed by a count and that many elements.
func listArg(token, element string) command.Arg {
	return optionArg(token, integerArg("count"), command.Arg{Name: element, Type: command.ArgString, Multiple: true})
}
