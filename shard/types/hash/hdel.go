package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var hdelSpec = command.Spec{
	Name:       "hdel",
	Number:     99,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Removes fields from a hash",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "field", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "2.4.0", Description: "Accepts multiple fields."},
	},
}

func hdel(c *engine.Ctx) {
	h, ok := findToWrite(c, c.Args[2:], 1)
	if !ok {
		return
	}
	var deleted changedFields
	if c.PublishesFields() {
		for _, field := range c.Args[2:] {
			if h.Delete(field) > 0 {
				deleted.add(c, field)
			}
		}
	} else {
		deleted.count = h.Delete(c.Args[2:]...)
	}
	if deleted.count > 0 {
		h.notifyDeleted(c, deleted.names)
	}
	c.Out.Int(deleted.count)
}
