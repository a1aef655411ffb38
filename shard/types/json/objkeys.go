package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var objkeysSpec = command.Spec{
	Name:       "json.objkeys",
	Number:     759,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the names of the members of the JSON objects at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

var objkeysQuery = query{
	applies: isKind(jsondoc.Object), readsContent: true, noKey: errNoKey, legacyWrongType: errNotObject,
}

func objkeys(c *call) error {
	if err := c.open(2); err != nil {
		return err
	}
	return c.query(&objkeysQuery, func(c *call, object jsondoc.Value) {
		c.Out.Array(object.Len())
		for member := object.Children(); member.Next(); {
			c.Out.Bulk(member.Name)
		}
	})
}
