package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var hsetSpec = command.Spec{
	Name:       "hset",
	Number:     112,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Sets hash fields and returns the number of new fields",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "field", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Accepts multiple field and value pairs."},
	},
}

var hmsetSpec = command.Spec{
	Name:       "hmset",
	Number:     109,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Sets multiple hash fields",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "field", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	},
	Deprecated: "4.0.0",
	ReplacedBy: "`HSET`, which takes multiple fields",
}

func hset(c *engine.Ctx) {
	if created, ok := setFields(c); ok {
		c.Out.Int(created)
	}
}

func hmset(c *engine.Ctx) {
	if _, ok := setFields(c); ok {
		c.Out.OK()
	}
}

// setFields sets the fields given in the arguments and returns the number of new fields. On failure it writes the error
// reply.
func setFields(c *engine.Ctx) (created int64, ok bool) {
	if len(c.Args)%2 != 0 {
		c.Out.Error(reply.WrongArity(c.Name))
		return 0, false
	}
	h, ok := findToWrite(c, c.Args[2:], 2)
	if !ok {
		return 0, false
	}
	created = h.Set(c.Cfg, c.Args[2:]...)
	c.FieldsChanged("hset", eventFields(c, c.Args[2:]))
	return created, true
}
