package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file implements the steps (internal single-key commands) behind MGET, the MSET family, LCS and BITOP. Each step
// takes its key from argument 1 and ignores argument 0. The calling command can therefore pass a subslice of its own
// arguments instead of building a new list.

var plainGetSpec = command.Spec{
	Name: "~get", Number: 279, Group: command.GroupString, Arity: 2,
	Flags: command.ReadOnly | command.Fast | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

// plainGet replies with the key's string. Unlike GET, it replies with null instead of an error if the key holds another
// type.
func plainGet(c *engine.Ctx) {
	r := c.Find()
	if r != 0 && c.KS.Kind(r) != keyspace.String {
		r = 0
	}
	writeString(c, r)
}

var plainSetSpec = command.Spec{
	Name: "~set", Number: 299, Group: command.GroupString, Arity: 3,
	Flags: command.Write | command.DenyOOM | command.Fast | command.Internal,
	Keys:  command.Key1(command.OW | command.Update),
	Route: command.RouteSingle,
}

// plainSet stores a string as SET does without options, but writes no reply.
func plainSet(c *engine.Ctx) {
	Put(c, c.Find(), c.Args[2], 0)
	c.Changed(engine.NotifyString, "set")
}

// ~setex key value [expiry] is like ~set, but gives the key an expiry in Unix milliseconds. Without that argument, the
// key keeps the expiry that it has.
var setExpiringSpec = command.Spec{
	Name: "~setex", Number: 645, Group: command.GroupString, Arity: -3,
	Flags: command.Write | command.DenyOOM | command.Fast | command.Internal,
	Keys:  command.Key1(command.OW | command.Update),
	Route: command.RouteSingle,
}

func setExpiring(c *engine.Ctx) {
	r := c.Find()
	expiry := expiryOf(c, r)
	if len(c.Args) > 3 {
		expiry, _ = num.ParseInt(c.Args[3]) // generated internally, so always valid
	}
	Put(c, r, c.Args[2], expiry)
	if len(c.Args) > 3 {
		c.Notify(engine.NotifyGeneric, "expire")
	}
	c.Changed(engine.NotifyString, "set")
}

// ~getstring <key> [<limit>] replies with the string, with null if the key does not exist, or with WRONGTYPE if it
// holds another type. If Out.Borrowed is set, a string of at least minBorrowedBytes is appended to it instead, without
// a copy or a reply. Otherwise the reply for a string of more than limit bytes is its length.
var getStringSpec = command.Spec{
	Name: "~getstring", Number: 306, Group: command.GroupString, Arity: -2,
	Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

// minBorrowedBytes is longer than the record of an integer-encoded string, whose bytes are not its text.
const minBorrowedBytes = 16

func getString(c *engine.Ctx) {
	r, ok := c.FindString()
	if ok && r != 0 && c.Out.Borrowed != nil {
		if val := c.KS.Arena.Val(r); len(val) >= minBorrowedBytes {
			*c.Out.Borrowed = append(*c.Out.Borrowed, val)
			return
		}
	}
	if ok && r != 0 && len(c.Args) > 2 {
		limit, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
		if n := int64(len(c.KS.Arena.Val(r))); n > limit {
			c.Out.Int(n)
			return
		}
	}
	if ok {
		writeString(c, r)
	}
}

// ~setrawstring is like ~set but never uses the integer encoding. BITOP stores a small result with it.
var setRawStringSpec = command.Spec{
	Name: "~setrawstring", Number: 300, Group: command.GroupString, Arity: 3,
	Flags: command.Write | command.DenyOOM | command.Internal,
	Keys:  command.Key1(command.OW | command.Update),
	Route: command.RouteSingle,
}

func setRawString(c *engine.Ctx) {
	copy(c.KS.PutString(&c.Key, c.Find(), keyspace.Edited, len(c.Args[2]), 0), c.Args[2])
	c.Changed(engine.NotifyString, "set")
}
