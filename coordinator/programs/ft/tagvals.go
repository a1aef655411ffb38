package ft

import "github.com/troupedb/troupe/shard/command"

var tagValuesSpec = command.Spec{
	Name:       "ft.tagvals",
	Number:     943,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Returns the distinct values of a tag field",
	Complexity: "O(N log N), where N is the number of tags",
	Arity:      3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatSlow | command.CatDangerous | command.CatSearch,
	Route:      command.RouteBroadcast,
	Args:       []command.Arg{stringArg("index"), stringArg("field")},
}
