package str

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var appendSpec = command.Spec{
	Name:       "append",
	Number:     1,
	Group:      command.GroupString,
	Since:      "2.0.0",
	Summary:    "Appends bytes to a string",
	Complexity: "Amortized O(1), because strings grow geometrically",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "value", Type: command.ArgString},
	},
}

func appendTo(c *engine.Ctx) {
	r, ok := c.FindString()
	if !ok {
		return
	}
	n := len(c.Args[2])
	if r == 0 {
		Put(c, 0, c.Args[2], 0)
	} else {
		size := stringLen(c, r)
		if !checkLength(c, int64(size), n) {
			return
		}
		n += size
		copy(Edit(c, r, size, n)[size:], c.Args[2])
	}
	c.Changed(engine.NotifyString, "append")
	c.Out.Int(int64(n))
}

// checkLength reports whether n bytes can be written at the given offset without exceeding the maximum string length.
// If not, it writes the error reply.
func checkLength(c *engine.Ctx, offset int64, n int) bool {
	if total := offset + int64(n); total < offset || total > c.Cfg.MaxBulkLen {
		c.Out.Error(reply.ErrStringTooLong)
		return false
	}
	return true
}

// Edit prepares bytes [from, to) of the string in record r for modification, and returns the whole string. A shorter
// string is padded with zeros, and an integer is first converted to text.
func Edit(c *engine.Ctx, r data.Ref, from, to int) []byte {
	if !c.KS.IsInt(r) {
		return c.KS.EditString(&c.Key, r, from, to)
	}
	var scratch [maxIntText]byte
	text := c.StringBytes(r, &scratch)
	val := c.KS.PutString(&c.Key, r, keyspace.Edited, max(to, len(text)), c.KS.Expiry(r))
	data.ClearValue(val[copy(val, text):])
	return val
}
