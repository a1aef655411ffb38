package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var hpersistSpec = command.Spec{
	Name:       "hpersist",
	Number:     620,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Removes the expiry of hash fields",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		fieldsArg,
	},
}

func hpersist(c *engine.Ctx) {
	r, fields, ok := findFields(c)
	if !ok {
		return
	}
	h, changed := openToWrite(c, r, fields, 1), changedFields{}
	c.Out.Array(len(fields))
	for _, field := range fields {
		switch {
		case h.persist(field):
			c.Out.Int(replyChanged)
			changed.add(c, field)
		case h.Has(field):
			c.Out.Int(replyNoExpiry)
		default:
			c.Out.Int(replyNoField)
		}
	}
	if changed.count > 0 {
		c.FieldsChanged("hpersist", changed.names)
	}
}
