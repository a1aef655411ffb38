package json

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var debugSpec = command.Spec{
	Name:       "json.debug",
	Number:     770,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Inspects JSON documents",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Subs:       []*command.Spec{&DebugHelpSpec, &debugMemorySpec},
}

// DebugHelpSpec is the spec of JSON.DEBUG HELP. The command has no key, so its handler is in package programs.
var DebugHelpSpec = command.Spec{
	Name:       "help",
	Number:     771,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Describes the JSON.DEBUG subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Route:      command.RouteSaga,
}

var debugMemorySpec = command.Spec{
	Name:       "memory",
	Number:     772,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the sizes in bytes of the JSON values at a path",
	Complexity: pathComplexity,
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args:  []command.Arg{keyArg, optionalPathArg},
}

func debugMemory(c *call) error {
	switch err := c.open(3); {
	case err != nil:
		return err
	case c.ref == 0 && c.path.Legacy:
		c.Out.Int(0)
		return nil
	case c.ref == 0:
		c.Out.Array(0)
		return nil
	}
	return c.query(&query{legacyNoMatch: errNoPath}, func(c *call, v jsondoc.Value) { c.Out.Int(int64(v.Size())) })
}
