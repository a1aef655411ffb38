package hyperloglog

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var pfdebugSpec = command.Spec{
	Name:       "pfdebug",
	Number:     362,
	Group:      command.GroupHyperLogLog,
	Since:      "2.8.9",
	Summary:    "Inspects a HyperLogLog (GETREG, DECODE, ENCODING) or converts it to the dense encoding (TODENSE)",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Admin,
	ACL:        command.CatHyperLogLog,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route:  command.RouteSingle,
	SysCmd: true,
	Args: []command.Arg{
		{Name: "subcommand", Type: command.ArgString},
		{Name: "key", Type: command.ArgKey},
	},
}

const (
	errNoKey     reply.Error = "ERR The specified key does not exist"
	errNotSparse reply.Error = "ERR HLL encoding is not sparse"
)

func pfdebug(c *engine.Ctx) {
	h, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Error(errNoKey)
		return
	}
	switch {
	case c.ArgIs(1, "GETREG"):
		if h, ok = makeDense(c, h, r); ok {
			writeRegisters(c, h)
		}
	case c.ArgIs(1, "DECODE") && hll.IsDense(h):
		c.Out.Error(errNotSparse)
	case c.ArgIs(1, "DECODE"):
		c.Out.BulkString(hll.Describe(h))
	case c.ArgIs(1, "ENCODING") && hll.IsDense(h):
		c.Out.Simple("dense")
	case c.ArgIs(1, "ENCODING"):
		c.Out.Simple("sparse")
	case c.ArgIs(1, "TODENSE") && hll.IsDense(h):
		c.Out.Int(0)
	case c.ArgIs(1, "TODENSE"):
		if _, ok = makeDense(c, h, r); ok {
			c.Out.Int(1)
		}
	default:
		c.Out.Error(reply.Error("ERR Unknown PFDEBUG subcommand '" + reply.Text(c.Args[1]) + "'"))
	}
}

func writeRegisters(c *engine.Ctx, h []byte) {
	values := hll.Unpack(h)
	c.Out.Array(len(values))
	for _, v := range values {
		c.Out.Int(int64(v))
	}
}

// makeDense converts the key's sketch to the dense encoding. On failure it writes the error reply.
func makeDense(c *engine.Ctx, h []byte, r data.Ref) ([]byte, bool) {
	if hll.IsDense(h) {
		return h, true
	}
	d, err := hll.ToDense(h)
	if err != nil {
		c.Out.Error(ErrCorrupted)
		return nil, false
	}
	put(c, r, d)
	return d, true
}
