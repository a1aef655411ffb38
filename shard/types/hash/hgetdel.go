package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var hgetdelSpec = command.Spec{
	Name:       "hgetdel",
	Number:     623,
	Group:      command.GroupHash,
	Since:      "8.0.0",
	Summary:    "Returns the values of hash fields and removes the fields",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		fieldsArg,
	},
}

func hgetdel(c *engine.Ctx) {
	r, fields, ok := findFields(c)
	if !ok {
		return
	}
	mayBeTooLarge := c.ExceedsReplyRoom(r)
	h, deleted := openToWrite(c, r, fields, 1), changedFields{}
	if mayBeTooLarge && !valuesFit(c, &h, fields) {
		return
	}
	c.Out.Array(len(fields))
	for _, field := range fields {
		writeField(c, &h, field)
		if h.Delete(field) > 0 {
			deleted.add(c, field)
		}
	}
	if deleted.count > 0 {
		h.notifyDeleted(c, deleted.names)
	}
}
