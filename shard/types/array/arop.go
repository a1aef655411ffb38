package array

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var aropSpec = command.Spec{
	Name:       "arop",
	Number:     703,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Aggregates the elements of an array in a range of indexes",
	Complexity: "O(N), where N is the number of elements in the range; O(1) for USED",
	Arity:      -5,
	Flags:      command.ReadOnly,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgInteger},
		{Name: "end", Type: command.ArgInteger},
		{Name: "operation", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "sum", Type: command.ArgPureToken, Token: "SUM"},
			{Name: "min", Type: command.ArgPureToken, Token: "MIN"},
			{Name: "max", Type: command.ArgPureToken, Token: "MAX"},
			{Name: "and", Type: command.ArgPureToken, Token: "AND"},
			{Name: "or", Type: command.ArgPureToken, Token: "OR"},
			{Name: "xor", Type: command.ArgPureToken, Token: "XOR"},
			{Name: "match", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "match", Type: command.ArgPureToken, Token: "MATCH"},
				{Name: "value", Type: command.ArgString},
			}},
			{Name: "used", Type: command.ArgPureToken, Token: "USED"},
		}},
	},
}

const (
	errOperation  reply.Error = "ERR unknown operation"
	errMatchValue reply.Error = "ERR MATCH requires a value argument"
)

// operation is an aggregate function of AROP.
type operation int

const (
	opSum operation = iota
	opMin
	opMax
	opAnd
	opOr
	opXor
	opMatch
	opUsed
)

var operationNames = [...]string{"SUM", "MIN", "MAX", "AND", "OR", "XOR", "MATCH", "USED"}

func arop(c *engine.Ctx) {
	s, ok := spanArgs(c)
	if !ok {
		return
	}
	op, ok := operationArg(c)
	if !ok {
		return
	}
	a, ok := find(c)
	switch n := a.elements.CountRange(s.bounds()); {
	case !ok:
	case op == opUsed:
		c.Out.Int(int64(n))
	case c.ExceedsBudget(n):
	case op == opMatch:
		c.Out.Int(a.countEqual(s, c.Args[5]))
	default:
		total := aggregate{op: op}
		a.elements.EachBlock(s.first, s.last, total.addBlock)
		total.write(c.Out)
	}
}

// operationArg parses the operation and checks the number of arguments. On failure it writes the error.
func operationArg(c *engine.Ctx) (op operation, ok bool) {
	op = operation(slices.IndexFunc(operationNames[:], func(name string) bool { return c.ArgIs(4, name) }))
	switch {
	case op < 0:
		c.Out.Error(errOperation)
	case op == opMatch && len(c.Args) != 6:
		c.Out.Error(errMatchValue)
	case op != opMatch && len(c.Args) != 5:
		c.Out.Error(reply.WrongArity(c.Name))
	default:
		return op, true
	}
	return op, false
}

func (a *Array) countEqual(s span, want []byte) (n int64) {
	a.elements.Each(s.first, s.last, func(_ uint64, val []byte) bool {
		if bytes.Equal(val, want) {
			n++
		}
		return true
	})
	return n
}
