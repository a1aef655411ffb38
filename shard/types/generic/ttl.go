package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var ttlSpec = command.Spec{
	Name:       "ttl",
	Number:     228,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Returns a key's remaining time to live in seconds",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
	History: []command.Change{
		{Since: "2.8.0", Description: "Returns -2 if the key does not exist."},
	},
}

var pttlSpec = command.Spec{
	Name:       "pttl",
	Number:     156,
	Group:      command.GroupGeneric,
	Since:      "2.6.0",
	Summary:    "Returns a key's remaining time to live in milliseconds",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
	History: []command.Change{
		{Since: "2.8.0", Description: "Returns -2 if the key does not exist."},
	},
}

var expiretimeSpec = command.Spec{
	Name:       "expiretime",
	Number:     86,
	Group:      command.GroupGeneric,
	Since:      "7.0.0",
	Summary:    "Returns the Unix time in seconds at which a key expires",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast | command.Nondeterministic,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var pexpiretimeSpec = command.Spec{
	Name:       "pexpiretime",
	Number:     152,
	Group:      command.GroupGeneric,
	Since:      "7.0.0",
	Summary:    "Returns the Unix time in milliseconds at which a key expires",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Fast | command.Nondeterministic,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func ttl(c *engine.Ctx)         { writeExpiry(c, false, 1000) }
func pttl(c *engine.Ctx)        { writeExpiry(c, false, 1) }
func expiretime(c *engine.Ctx)  { writeExpiry(c, true, 1000) }
func pexpiretime(c *engine.Ctx) { writeExpiry(c, true, 1) }

// Special values that are returned instead of a time.
const (
	noExpiry = -1
	noKey    = -2
)

// writeExpiry replies with the key's expiry time if absolute is set, and with its remaining TTL otherwise. unit is the
// reply's unit in milliseconds, and the result is rounded to the nearest unit.
func writeExpiry(c *engine.Ctx, absolute bool, unit int64) {
	r := c.FindNoTouch()
	if r == 0 {
		c.Out.Int(noKey)
		return
	}
	expiry := c.KS.Expiry(r)
	if expiry == 0 {
		c.Out.Int(noExpiry)
		return
	}
	if !absolute {
		expiry = max(expiry-c.Now(), 0)
	}
	if unit > 1 {
		expiry = expiry/unit + expiry%unit/(unit/2) // rounds without overflowing
	}
	c.Out.Int(expiry)
}
