package json

import (
	"strconv"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var respSpec = command.Spec{
	Name:       "json.resp",
	Number:     755,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the JSON values at a path as nested RESP arrays",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

func resp(c *call) error {
	if err := c.open(2); err != nil {
		return err
	}
	return c.query(&query{readsContent: true, legacyNoMatch: errNoPath}, writeRESP)
}

// writeRESP writes a container as an array that begins with its opening bracket.
func writeRESP(c *call, v jsondoc.Value) {
	switch v.Kind() {
	case jsondoc.Bool:
		c.Out.Simple(strconv.FormatBool(v.Bool()))
	case jsondoc.Array:
		c.Out.Array(1 + v.Len())
		c.Out.Simple("[")
	case jsondoc.Object:
		c.Out.Array(1 + 2*v.Len())
		c.Out.Simple("{")
	default:
		c.writeScalar(v)
	}
	for child := v.Children(); child.Next(); {
		if v.Kind() == jsondoc.Object {
			c.Out.Bulk(child.Name)
		}
		writeRESP(c, child.Value)
	}
}
