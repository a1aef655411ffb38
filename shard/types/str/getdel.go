package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var getdelSpec = command.Spec{
	Name:       "getdel",
	Number:     95,
	Group:      command.GroupString,
	Since:      "6.2.0",
	Summary:    "Returns the string stored at a key and deletes the key",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func getdel(c *engine.Ctx) {
	c.KS.CountLookups = true // this write also counts as a read
	r, ok := c.FindString()
	if !ok || !mayReturn(c, r) {
		return
	}
	writeString(c, r)
	if r != 0 {
		remove(c, r)
	}
}
