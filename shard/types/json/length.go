package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var strlenSpec = command.Spec{
	Name:       "json.strlen",
	Number:     756,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the lengths in bytes of the JSON strings at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

var arrlenSpec = command.Spec{
	Name:       "json.arrlen",
	Number:     757,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the lengths of the JSON arrays at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

var objlenSpec = command.Spec{
	Name:       "json.objlen",
	Number:     758,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the numbers of members of the JSON objects at a path",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{keyArg, optionalPathArg},
}

var (
	strlenQuery = query{
		applies: isKind(jsondoc.String), noKey: errNoKey, legacyNoMatch: errNoPath,
		legacyWrongType: errExpected("string"),
	}
	arrlenQuery = query{
		applies: isKind(jsondoc.Array), noKey: errNoKey, legacyNoMatch: errNoPath, legacyWrongType: errNotArray,
	}
	objlenQuery = query{applies: isKind(jsondoc.Object), noKey: errNotObject, legacyWrongType: errExpected("object")}
)

// length returns the command that replies with the lengths of the matches to which q applies.
func length(q *query) func(*call) error {
	return func(c *call) error {
		if err := c.open(2); err != nil {
			return err
		}
		return c.query(q, writeLength)
	}
}

func writeLength(c *call, v jsondoc.Value) {
	if v.Kind() == jsondoc.String {
		c.Out.Int(int64(len(v.Text())))
	} else {
		c.Out.Int(int64(v.Len()))
	}
}
