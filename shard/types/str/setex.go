package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var setexSpec = command.Spec{
	Name:       "setex",
	Number:     192,
	Group:      command.GroupString,
	Since:      "2.0.0",
	Summary:    "Stores a string with a time to live in seconds",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatString,
	Keys:       command.Key1(command.OW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "seconds", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgString},
	},
	Deprecated: "2.6.12",
	ReplacedBy: "`SET` with the `EX` argument",
}

var psetexSpec = command.Spec{
	Name:       "psetex",
	Number:     154,
	Group:      command.GroupString,
	Since:      "2.6.0",
	Summary:    "Stores a string with a time to live in milliseconds",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatString,
	Keys:       command.Key1(command.OW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "milliseconds", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgString},
	},
	Deprecated: "2.6.12",
	ReplacedBy: "`SET` with the `PX` argument",
}

func setex(c *engine.Ctx) { setWithTTL(c, 1000) }

func psetex(c *engine.Ctx) { setWithTTL(c, 1) }

// setWithTTL stores a string with a TTL of ttl*unit milliseconds, where ttl is c.Args[2].
func setWithTTL(c *engine.Ctx, unit int64) {
	expire := ExpireOption{unit: unit, arg: c.Args[2]}
	expiry, ok := expire.expiry(c)
	if !ok {
		return
	}
	Put(c, c.Find(), c.Args[3], expiry)
	c.Changed(engine.NotifyString, "set")
	c.Notify(engine.NotifyGeneric, "expire")
	c.Out.OK()
}
