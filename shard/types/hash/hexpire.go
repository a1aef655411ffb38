package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var hexpireSpec = command.Spec{
	Name:       "hexpire",
	Number:     612,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Sets the time to live of hash fields in seconds",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -6,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "seconds", Type: command.ArgInteger},
		conditionArg,
		fieldsArg,
	},
}

var hpexpireSpec = command.Spec{
	Name:       "hpexpire",
	Number:     613,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Sets the time to live of hash fields in milliseconds",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -6,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "milliseconds", Type: command.ArgInteger},
		conditionArg,
		fieldsArg,
	},
}

var hexpireatSpec = command.Spec{
	Name:       "hexpireat",
	Number:     614,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Makes hash fields expire at a Unix time in seconds",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -6,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "unix-time-seconds", Type: command.ArgUnixTime},
		conditionArg,
		fieldsArg,
	},
}

var hpexpireatSpec = command.Spec{
	Name:       "hpexpireat",
	Number:     615,
	Group:      command.GroupHash,
	Since:      "7.4.0",
	Summary:    "Makes hash fields expire at a Unix time in milliseconds",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -6,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "unix-time-milliseconds", Type: command.ArgUnixTime},
		conditionArg,
		fieldsArg,
	},
}

var conditionArg = command.Arg{Name: "condition", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
	{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
	{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
	{Name: "gt", Type: command.ArgPureToken, Token: "GT"},
	{Name: "lt", Type: command.ArgPureToken, Token: "LT"},
}}

const (
	errConditions   reply.Error = "ERR Multiple condition flags specified"
	errExpireCount  reply.Error = "ERR Parameter `numFields` should be greater than 0"
	errExpireFields reply.Error = "ERR FIELDS requires at least numfields and one field argument"
)

// The replies for one field in the commands that read or change expiries.
const (
	replyNoField   = -2
	replyNoExpiry  = -1
	replyUnchanged = 0
	replyChanged   = 1
	replyDeleted   = 2
)

func hexpire(c *engine.Ctx)    { expireFields(c, seconds) }
func hpexpire(c *engine.Ctx)   { expireFields(c, milliseconds) }
func hexpireat(c *engine.Ctx)  { expireFields(c, unixSeconds) }
func hpexpireat(c *engine.Ctx) { expireFields(c, unixMilliseconds) }

func expireFields(c *engine.Ctx, unit timeUnit) {
	r, ok := c.FindKind(keyspace.Hash)
	if !ok {
		return
	}
	o := parseExpire(c.Name, c.Args, c.Now(), unit)
	if o.err != "" {
		c.Out.Error(o.err)
		return
	}
	h, success, changed := openToWrite(c, r, o.fields, 1), int64(replyChanged), changedFields{}
	if hasPassed(c, o.expiry) {
		success = replyDeleted
	}
	c.Out.Array(len(o.fields))
	for _, field := range o.fields {
		switch current, exists := h.Expiry(field); {
		case !exists:
			c.Out.Int(replyNoField)
		case !o.allows(current):
			c.Out.Int(replyUnchanged)
		default:
			h.expire(c, field, o.expiry)
			c.Out.Int(success)
			changed.add(c, field)
		}
	}
	if changed.count > 0 {
		h.notifyExpire(c, o.expiry, changed.names)
	}
}

// expireOptions holds the arguments of HEXPIRE and its variants.
type expireOptions struct {
	options
	condition string // NX, XX, GT, LT or empty
	conflict  bool   // the arguments have different conditions
}

func parseExpire(name string, args [][]byte, now int64, unit timeUnit) (o expireOptions) {
	o.options = options{command: name, now: now, rest: args[2:]}
	for o.takeTime(unit); o.more(); {
		if o.accept("FIELDS") {
			o.failIf(o.fields == nil && len(o.rest) < 2, errExpireFields)
			o.takeFields(1, errExpireCount)
		} else if !o.acceptCondition() {
			o.failUnknown()
		}
	}
	o.failIf(o.fields == nil, errMissingFields)
	o.failIf(o.conflict, errConditions)
	return o
}

func (o *expireOptions) acceptCondition() bool {
	for _, condition := range [...]string{"NX", "XX", "GT", "LT"} {
		if o.accept(condition) {
			o.conflict = o.conflict || o.condition != "" && o.condition != condition
			o.condition = condition
			return true
		}
	}
	return false
}

// allows reports whether the condition allows replacing a field's current expiry. If current is 0, the field has no
// expiry, which counts as later than any time.
func (o *expireOptions) allows(current int64) bool {
	switch o.condition {
	case "NX":
		return current == 0
	case "XX":
		return current != 0
	case "GT":
		return current != 0 && o.expiry > current
	case "LT":
		return current == 0 || o.expiry < current
	}
	return true
}
