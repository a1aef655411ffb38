package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var xrevrangeSpec = command.Spec{
	Name:       "xrevrange",
	Number:     353,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Returns the stream entries between two IDs, newest first",
	Complexity: "O(log(N)+M), where N is the length of the stream and M is the number of entries returned",
	Arity:      -4,
	Flags:      command.ReadOnly,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "end", Type: command.ArgString},
		{Name: "start", Type: command.ArgString},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Accepts exclusive ranges."},
	},
}

func xrevrange(c *engine.Ctx) { replyRange(c, 3, 2, true) }
