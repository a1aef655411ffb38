package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var delexSpec = command.Spec{
	Name:       "delex",
	Number:     641,
	Group:      command.GroupString,
	Since:      "8.4.0",
	Summary:    "Deletes a key, optionally depending on its string or on the digest of that string",
	Complexity: "O(1), or O(N) with a condition, where N is the length of the string",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Delete | command.VariableFlags),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "condition", Type: command.ArgOneOf, Optional: true, Args: conditionArgs("")},
	},
}

// DELIFEQ is Valkey's equivalent of DELEX with IFEQ.
var delifeqSpec = command.Spec{
	Name:       "delifeq",
	Number:     642,
	Group:      command.GroupString,
	Since:      "9.0.0",
	Summary:    "Deletes a key if its string equals the given value",
	Complexity: "O(N), where N is the length of the string",
	Arity:      3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RM | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "value", Type: command.ArgString},
	},
}

const (
	errConditionType reply.Error = "ERR Key should be of string type if conditions are specified"
	errCondition     reply.Error = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
)

func delex(c *engine.Ctx) {
	if n := len(c.Args); n != 2 && n != 4 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	var cond condition
	switch r := c.Find(); {
	case r == 0:
		c.Out.Int(0)
	case len(c.Args) == 2:
		remove(c, r)
		c.Out.Int(1)
	case c.KS.Kind(r) != keyspace.String:
		c.Out.Error(errConditionType)
	case !cond.parse(c.Args[2:]):
		c.Out.Error(errCondition)
	default:
		removeIf(c, r, &cond)
	}
}

func delifeq(c *engine.Ctx) {
	if r, ok := c.FindString(); ok {
		removeIf(c, r, &condition{comparison{given: true}, c.Args[2]})
	}
}

// removeIf deletes the string in record r if it meets cond, and replies with the number of keys deleted.
func removeIf(c *engine.Ctx, r data.Ref, cond *condition) {
	switch met, ok := cond.test(c, r); {
	case !ok:
	case met:
		remove(c, r)
		c.Out.Int(1)
	default:
		c.Out.Int(0)
	}
}
