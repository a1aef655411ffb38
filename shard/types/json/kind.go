package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var typeSpec = command.Spec{
	Name:       "json.type",
	Number:     754,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the types of the JSON values at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

var kindNames = [...]string{
	jsondoc.Null: "null", jsondoc.Bool: "boolean", jsondoc.Integer: "integer", jsondoc.Float: "number",
	jsondoc.String: "string", jsondoc.Array: "array", jsondoc.Object: "object",
}

// typeOf wraps its reply in one more array in RESP3.
func typeOf(c *call) error {
	if err := c.open(2); err != nil {
		return err
	}
	start := len(c.Out.Buf)
	err := c.query(&query{}, func(c *call, v jsondoc.Value) { c.Out.BulkString(kindNames[v.Kind()]) })
	if err == nil && c.Out.Resp3() {
		c.Out.ArrayAt(start, 1)
	}
	return err
}
