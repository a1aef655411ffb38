package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var incrbyfloatSpec = command.Spec{
	Name:       "incrbyfloat",
	Number:     118,
	Group:      command.GroupString,
	Since:      "2.6.0",
	Summary:    "Adds a number to the floating-point value stored at a key",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "increment", Type: command.ArgDouble},
	},
}

func incrbyfloat(c *engine.Ctx) {
	r, ok := c.FindString()
	if !ok {
		return
	}
	old, expiry := []byte("0"), int64(0)
	if r != 0 {
		var scratch [maxIntText]byte
		old, expiry = c.StringBytes(r, &scratch), c.KS.Expiry(r)
	}
	var buf [64]byte // enough for most results
	sum, err := num.AddLongDouble(buf[:0], old, c.Args[2])
	switch err {
	case nil:
	case num.ErrNaNOrInf:
		c.Out.Error(reply.ErrNaNOrInfinity)
		return
	default:
		c.Out.Error(reply.ErrNotFloat)
		return
	}
	// Redis stores the result as text even if it is an integer.
	copy(c.KS.PutString(&c.Key, r, keyspace.Raw, len(sum), expiry), sum)
	c.Changed(engine.NotifyString, "incrbyfloat")
	c.Out.Bulk(sum)
}
