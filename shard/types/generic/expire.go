package generic

import (
	"bytes"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var expireSpec = command.Spec{
	Name:       "expire",
	Number:     84,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Sets a key's time to live in seconds",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "seconds", Type: command.ArgInteger},
		{Name: "condition", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
			{Name: "gt", Type: command.ArgPureToken, Token: "GT"},
			{Name: "lt", Type: command.ArgPureToken, Token: "LT"},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `NX`, `XX`, `GT` and `LT` options."},
	},
}

var pexpireSpec = command.Spec{
	Name:       "pexpire",
	Number:     150,
	Group:      command.GroupGeneric,
	Since:      "2.6.0",
	Summary:    "Sets a key's time to live in milliseconds",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "milliseconds", Type: command.ArgInteger},
		{Name: "condition", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
			{Name: "gt", Type: command.ArgPureToken, Token: "GT"},
			{Name: "lt", Type: command.ArgPureToken, Token: "LT"},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `NX`, `XX`, `GT` and `LT` options."},
	},
}

var expireatSpec = command.Spec{
	Name:       "expireat",
	Number:     85,
	Group:      command.GroupGeneric,
	Since:      "1.2.0",
	Summary:    "Makes a key expire at a Unix time in seconds",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "unix-time-seconds", Type: command.ArgUnixTime},
		{Name: "condition", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
			{Name: "gt", Type: command.ArgPureToken, Token: "GT"},
			{Name: "lt", Type: command.ArgPureToken, Token: "LT"},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `NX`, `XX`, `GT` and `LT` options."},
	},
}

var pexpireatSpec = command.Spec{
	Name:       "pexpireat",
	Number:     151,
	Group:      command.GroupGeneric,
	Since:      "2.6.0",
	Summary:    "Makes a key expire at a Unix time in milliseconds",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "unix-time-milliseconds", Type: command.ArgUnixTime},
		{Name: "condition", Type: command.ArgOneOf, Since: "7.0.0", Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
			{Name: "gt", Type: command.ArgPureToken, Token: "GT"},
			{Name: "lt", Type: command.ArgPureToken, Token: "LT"},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `NX`, `XX`, `GT` and `LT` options."},
	},
}

// Error replies specific to the EXPIRE commands.
const (
	errExpireNX   reply.Error = "ERR NX and XX, GT or LT options at the same time are not compatible"
	errExpireGTLT reply.Error = "ERR GT and LT options at the same time are not compatible"
)

// unsupportedOptionError returns the error for an unknown option. It replaces CR and LF, which would terminate the
// reply early.
func unsupportedOptionError(option []byte) reply.Error {
	text := bytes.ReplaceAll(bytes.ReplaceAll(option, []byte{'\r'}, []byte{' '}), []byte{'\n'}, []byte{' '})
	return reply.Error("ERR Unsupported option " + string(text))
}

func expire(c *engine.Ctx)    { setExpiry(c, c.Now(), 1000) }
func pexpire(c *engine.Ctx)   { setExpiry(c, c.Now(), 1) }
func expireat(c *engine.Ctx)  { setExpiry(c, 0, 1000) }
func pexpireat(c *engine.Ctx) { setExpiry(c, 0, 1) }

// expireConditions holds the options that follow the time argument.
type expireConditions struct{ nx, xx, gt, lt bool }

// setExpiry sets the key's expiry to base + ttl*unit in Unix milliseconds, where ttl is c.Args[2]. If that time has
// passed, it deletes the key. While the cluster follows an upstream server, which decides when keys expire, the key is
// deleted only if the time is not positive.
func setExpiry(c *engine.Ctx, base, unit int64) {
	conditions, ok := parseConditions(c)
	if !ok {
		return
	}
	expiry, ok := c.Int(2)
	if !ok {
		return
	}
	if expiry > math.MaxInt64/unit || expiry < math.MinInt64/unit || expiry*unit > math.MaxInt64-base {
		c.Out.Error(reply.InvalidExpire(c.Name))
		return
	}
	expiry = expiry*unit + base
	r := c.Find()
	if r == 0 || !conditions.allow(c.KS.Expiry(r), expiry) {
		c.Out.Int(0)
		return
	}
	if expiry <= 0 || c.HasPassed(expiry) && !c.Cfg.NoExpiry {
		c.KS.Remove(&c.Key, r)
		c.Changed(engine.NotifyGeneric, "del")
	} else {
		c.KS.SetExpiry(&c.Key, r, expiry)
		c.Changed(engine.NotifyGeneric, "expire")
	}
	c.Out.Int(1)
}

func parseConditions(c *engine.Ctx) (cond expireConditions, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "NX"):
			cond.nx = true
		case c.ArgIs(i, "XX"):
			cond.xx = true
		case c.ArgIs(i, "GT"):
			cond.gt = true
		case c.ArgIs(i, "LT"):
			cond.lt = true
		default:
			c.Out.Error(unsupportedOptionError(c.Args[i]))
			return cond, false
		}
	}
	switch {
	case cond.nx && (cond.xx || cond.gt || cond.lt):
		c.Out.Error(errExpireNX)
		return cond, false
	case cond.gt && cond.lt:
		c.Out.Error(errExpireGTLT)
		return cond, false
	}
	return cond, true
}

// allow reports whether the conditions allow replacing the key's current expiry with a new one. If current is 0, the
// key has no expiry, which counts as later than any time.
func (cond *expireConditions) allow(current, expiry int64) bool {
	switch {
	case cond.nx && current != 0, cond.xx && current == 0:
		return false
	case cond.gt && (current == 0 || expiry <= current):
		return false
	case cond.lt && current != 0 && expiry >= current:
		return false
	}
	return true
}
