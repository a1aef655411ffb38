package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var getsetSpec = command.Spec{
	Name:       "getset",
	Number:     98,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Sets a string and returns its previous value",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "value", Type: command.ArgString},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`SET` with `GET`",
}

func getset(c *engine.Ctx) {
	c.KS.CountLookups = true // this write also counts as a read
	r, ok := c.FindString()
	if !ok || !mayReturn(c, r) {
		return
	}
	writeString(c, r)
	Put(c, r, c.Args[2], 0)
	c.Changed(engine.NotifyString, "set")
}
