package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var getexSpec = command.Spec{
	Name:       "getex",
	Number:     96,
	Group:      command.GroupString,
	Since:      "6.2.0",
	Summary:    "Returns the string stored at a key and optionally changes its time to live",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}, Notes: "May change the time to live"},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "expiration", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "seconds", Type: command.ArgInteger, Token: "EX"},
			{Name: "milliseconds", Type: command.ArgInteger, Token: "PX"},
			{Name: "unix-time-seconds", Type: command.ArgUnixTime, Token: "EXAT"},
			{Name: "unix-time-milliseconds", Type: command.ArgUnixTime, Token: "PXAT"},
			{Name: "persist", Type: command.ArgPureToken, Token: "PERSIST"},
		}},
	},
}

func getex(c *engine.Ctx) {
	expire, persist, ok := parseGetex(c)
	if !ok {
		return
	}
	c.KS.CountLookups = true // this write also counts as a read
	r, ok := c.FindString()
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Null()
		return
	}
	expiry, ok := expire.expiry(c)
	if !ok || !mayReturn(c, r) {
		return
	}
	writeString(c, r)
	switch {
	case deleteIfPast(c, r, expiry):
	case expire.Given():
		c.KS.SetExpiry(&c.Key, r, expiry)
		c.Changed(engine.NotifyGeneric, "expire")
	case persist && c.KS.Expiry(r) != 0:
		c.KS.SetExpiry(&c.Key, r, 0)
		c.Changed(engine.NotifyGeneric, "persist")
	}
}

func parseGetex(c *engine.Ctx) (expire ExpireOption, persist, ok bool) {
	for i := 2; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "PERSIST") && !expire.Given():
			persist = true
		case !persist && expire.Parse(c.Args[i:]):
			i++
		default:
			c.Out.Error(reply.ErrSyntax)
			return expire, persist, false
		}
	}
	return expire, persist, true
}
