package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var setSpec = command.Spec{
	Name:       "set",
	Number:     190,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Stores a string at a key, with an optional condition and time to live",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update | command.VariableFlags, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}, Notes: "Reads the old value if GET is given"},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "value", Type: command.ArgString},
		{Name: "condition", Type: command.ArgOneOf, Since: "2.6.12", Optional: true, Args: append([]command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
		}, conditionArgs("8.4.0")...)},
		{Name: "get", Type: command.ArgPureToken, Token: "GET", Since: "6.2.0", Optional: true},
		{Name: "expiration", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "seconds", Type: command.ArgInteger, Token: "EX", Since: "2.6.12"},
			{Name: "milliseconds", Type: command.ArgInteger, Token: "PX", Since: "2.6.12"},
			{Name: "unix-time-seconds", Type: command.ArgUnixTime, Token: "EXAT", Since: "6.2.0"},
			{Name: "unix-time-milliseconds", Type: command.ArgUnixTime, Token: "PXAT", Since: "6.2.0"},
			{Name: "keepttl", Type: command.ArgPureToken, Token: "KEEPTTL", Since: "6.0.0"},
		}},
	},
	History: []command.Change{
		{Since: "2.6.12", Description: "Adds the `EX`, `PX`, `NX` and `XX` options."},
		{Since: "6.0.0", Description: "Adds the `KEEPTTL` option."},
		{Since: "6.2.0", Description: "Adds the `GET`, `EXAT` and `PXAT` options."},
		{Since: "7.0.0", Description: "`NX` and `GET` can be combined."},
		{Since: "8.4.0", Description: "Adds the `IFEQ`, `IFNE`, `IFDEQ` and `IFDNE` options."},
	},
}

// setOptions holds the options that follow the key and value of SET.
type setOptions struct {
	nx, xx, get, keepTTL bool
	expire               ExpireOption
	condition            condition
}

func set(c *engine.Ctx) {
	if len(c.Args) == 3 { // by far the most frequent form
		Put(c, c.Find(), c.Args[2], 0)
		c.Changed(engine.NotifyString, "set")
		c.Out.OK()
		return
	}
	o, ok := parseSet(c)
	if !ok {
		return
	}
	expiry, ok := o.expire.expiry(c)
	if !ok {
		return
	}
	setWith(c, &o, expiry)
}

func setWith(c *engine.Ctx, o *setOptions, expiry int64) {
	c.KS.CountLookups = o.get
	r := c.Find()
	shouldWrite := !(o.nx && r != 0 || o.xx && r == 0)
	compares := shouldWrite && o.condition.given
	if (o.get || compares) && r != 0 && c.KS.Kind(r) != keyspace.String {
		c.Out.Error(reply.ErrWrongType)
		return
	}
	if compares {
		var ok bool
		if shouldWrite, ok = o.condition.test(c, r); !ok {
			return
		}
	}
	switch {
	case o.get && !mayReturn(c, r):
		return
	case o.get:
		writeString(c, r)
	case shouldWrite:
		c.Out.OK()
	default:
		c.Out.Null()
	}
	if !shouldWrite {
		return
	}
	if deleteIfPast(c, r, expiry) {
		c.KS.CountExpiredWrite()
		return
	}
	if o.keepTTL {
		expiry = expiryOf(c, r)
	}
	Put(c, r, c.Args[2], expiry)
	c.Changed(engine.NotifyString, "set")
	if o.expire.Given() {
		c.Notify(engine.NotifyGeneric, "expire")
	}
}

func parseSet(c *engine.Ctx) (o setOptions, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "NX") && !o.xx:
			o.nx = true
		case c.ArgIs(i, "XX") && !o.nx:
			o.xx = true
		case c.ArgIs(i, "GET"):
			o.get = true
		case c.ArgIs(i, "KEEPTTL") && !o.expire.Given():
			o.keepTTL = true
		case !o.keepTTL && o.expire.Parse(c.Args[i:]):
			i++
		case !o.nx && !o.xx && o.condition.parse(c.Args[i:]):
			i++
		default:
			c.Out.Error(reply.ErrSyntax)
			return o, false
		}
	}
	return o, true
}

// SetOptionsForReplay returns the options of a successful SET without those that a downstream server does not need:
// comparisons, which older servers do not know, and GET.
func SetOptionsForReplay(options [][]byte) (kept [][]byte) {
	for i := 0; i < len(options); i++ {
		switch {
		case parseComparison(options[i]).given:
			i++
		case !engine.IsKeyword(options[i], "GET"):
			kept = append(kept, options[i])
		}
	}
	return kept
}
