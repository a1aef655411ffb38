package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var httlSpec = command.Spec{
	Name:       "httl",
	Number:     618,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Returns the time to live of hash fields in seconds",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.ReadOnly | command.Fast | command.Nondeterministic,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		fieldsArg,
	},
}

var hpttlSpec = command.Spec{
	Name:       "hpttl",
	Number:     619,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Returns the time to live of hash fields in milliseconds",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.ReadOnly | command.Fast | command.Nondeterministic,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		fieldsArg,
	},
}

var hexpiretimeSpec = command.Spec{
	Name:       "hexpiretime",
	Number:     616,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Returns the Unix time in seconds at which hash fields expire",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.ReadOnly | command.Fast | command.Nondeterministic,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		fieldsArg,
	},
}

var hpexpiretimeSpec = command.Spec{
	Name:       "hpexpiretime",
	Number:     617,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Returns the Unix time in milliseconds at which hash fields expire",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.ReadOnly | command.Fast | command.Nondeterministic,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		fieldsArg,
	},
}

func httl(c *engine.Ctx)         { writeExpiries(c, seconds) }
func hpttl(c *engine.Ctx)        { writeExpiries(c, milliseconds) }
func hexpiretime(c *engine.Ctx)  { writeExpiries(c, unixSeconds) }
func hpexpiretime(c *engine.Ctx) { writeExpiries(c, unixMilliseconds) }

// writeExpiries replies with the expiry of each field. As in Redis, seconds are rounded up.
func writeExpiries(c *engine.Ctx, unit timeUnit) {
	r, fields, ok := findFields(c)
	if !ok {
		return
	}
	h, origin := openToRead(c, r), unit.origin(c.Now())
	c.Out.Array(len(fields))
	for _, field := range fields {
		switch expiry, exists := h.Expiry(field); {
		case !exists:
			c.Out.Int(replyNoField)
		case expiry == 0:
			c.Out.Int(replyNoExpiry)
		case expiry <= origin: // The field is kept for an upstream server, or for the duration of a saga.
			c.Out.Int(0)
		default:
			c.Out.Int((expiry-origin-1)/unit.millis + 1)
		}
	}
}
