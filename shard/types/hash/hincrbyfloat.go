package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var hincrbyfloatSpec = command.Spec{
	Name:       "hincrbyfloat",
	Number:     105,
	Group:      command.GroupHash,
	Since:      "2.6.0",
	Summary:    "Adds a floating-point number to the value of a hash field",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "field", Type: command.ArgString},
		{Name: "increment", Type: command.ArgDouble},
	},
}

const (
	errHashNotFloat   reply.Error = "ERR hash value is not a float"
	errFloatNotFinite reply.Error = "ERR value is NaN or Infinity"
)

func hincrbyfloat(c *engine.Ctx) {
	delta, ok := num.ParseLongDouble(c.Args[3])
	if !ok {
		c.Out.Error(reply.ErrNotFloat)
		return
	}
	if delta.IsInf() {
		c.Out.Error(errFloatNotFinite)
		return
	}
	h, ok := findToWrite(c, c.Args[2:3], 1)
	if !ok {
		return
	}
	old, ok := h.longDouble(c.Args[2])
	if !ok {
		c.Out.Error(errHashNotFloat)
		return
	}
	var buf [64]byte // enough for most results
	sum, err := num.AddLong(buf[:0], &old, &delta)
	if err != nil {
		c.Out.Error(reply.ErrNaNOrInfinity)
		return
	}
	h.Update(c.Cfg, c.Args[2], sum)
	c.FieldsChanged("hincrbyfloat", c.Args[2:3])
	c.Out.Bulk(sum)
}

// longDouble parses a field's value as a long double. A missing field counts as 0.
func (h *Hash) longDouble(field []byte) (d num.LongDouble, ok bool) {
	v, found := h.Get(field)
	switch {
	case !found:
		return num.LongDoubleFromInt(0), true
	case v.IsInt():
		return num.LongDoubleFromInt(v.Int), true
	}
	return num.ParseLongDouble(v.Str)
}
