package bitmap

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var bitfieldSpec = command.Spec{
	Name:       "bitfield",
	Number:     5,
	Group:      command.GroupBitmap,
	Since:      "3.2.0",
	Summary:    "Reads, writes and increments integer fields of a given width and offset within a string",
	Complexity: "O(1) per operation",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatBitmap,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update | command.VariableFlags, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}, Notes: "Read or written, depending on the operations"},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "operation", Type: command.ArgOneOf, Optional: true, Multiple: true, Args: []command.Arg{
			{Name: "get-block", Type: command.ArgBlock, Token: "GET", Args: []command.Arg{
				{Name: "encoding", Type: command.ArgString},
				{Name: "offset", Type: command.ArgInteger},
			}},
			{Name: "write", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "overflow-block", Type: command.ArgOneOf, Token: "OVERFLOW", Optional: true,
					Args: []command.Arg{
						{Name: "wrap", Type: command.ArgPureToken, Token: "WRAP"},
						{Name: "sat", Type: command.ArgPureToken, Token: "SAT"},
						{Name: "fail", Type: command.ArgPureToken, Token: "FAIL"},
					}},
				{Name: "write-operation", Type: command.ArgOneOf, Args: []command.Arg{
					{Name: "set-block", Type: command.ArgBlock, Token: "SET", Args: []command.Arg{
						{Name: "encoding", Type: command.ArgString},
						{Name: "offset", Type: command.ArgInteger},
						{Name: "value", Type: command.ArgInteger},
					}},
					{Name: "incrby-block", Type: command.ArgBlock, Token: "INCRBY", Args: []command.Arg{
						{Name: "encoding", Type: command.ArgString},
						{Name: "offset", Type: command.ArgInteger},
						{Name: "increment", Type: command.ArgInteger},
					}},
				}},
			}},
		}},
	},
}

var bitfieldRoSpec = command.Spec{
	Name:       "bitfield_ro",
	Number:     6,
	Group:      command.GroupBitmap,
	Since:      "6.0.0",
	Summary:    "Read-only variant of BITFIELD",
	Complexity: "O(1) per operation",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatBitmap,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "get-block", Type: command.ArgBlock, Token: "GET", Optional: true, Multiple: true, MultipleToken: true,
			Args: []command.Arg{
				{Name: "encoding", Type: command.ArgString},
				{Name: "offset", Type: command.ArgInteger},
			}},
	},
}

type fieldVerb byte

const (
	fieldGet fieldVerb = iota
	fieldSet
	fieldIncrBy
)

// overflowMode selects what happens when a value does not fit its field.
type overflowMode byte

const (
	wrapAround overflowMode = iota
	saturate
	failOnOverflow
)

// fieldOp is one operation of BITFIELD.
type fieldOp struct {
	verb     fieldVerb
	overflow overflowMode
	signed   bool
	width    uint // in bits
	offset   int64
	operand  int64
}

// inlineOps is the number of operations that can be parsed without allocating.
const inlineOps = 8

func bitfield(c *engine.Ctx) { runFields(c, false) }

func bitfieldRO(c *engine.Ctx) { runFields(c, true) }

func runFields(c *engine.Ctx, readOnly bool) {
	var buf [inlineOps]fieldOp
	ops, ok := parseFields(c, buf[:0])
	if !ok {
		return
	}
	last := int64(-1) // the highest bit written
	for i := range ops {
		if op := &ops[i]; op.verb != fieldGet {
			last = max(last, op.offset+int64(op.width)-1)
		}
	}
	grew := false
	switch {
	case last < 0:
		_, ok = c.FindString()
	case readOnly:
		c.Out.Error(errOnlyGet)
		return
	default:
		_, grew, ok = growToBit(c, last)
	}
	if !ok {
		return
	}
	changed := false
	c.Out.Array(len(ops))
	for i := range ops {
		if ops[i].run(c, grew) {
			changed = true
		}
	}
	if changed {
		c.Changed(engine.NotifyString, "setbit")
	}
}

// run executes one operation, writes its reply and reports whether it changed the string. If the string just grew,
// every write counts as a change.
func (op *fieldOp) run(c *engine.Ctx, grew bool) (changed bool) {
	var scratch [20]byte
	old := op.read(text(c, c.Find(), &scratch))
	if op.verb == fieldGet {
		c.Out.Int(old)
		return false
	}
	base, delta := old, op.operand
	if op.verb == fieldSet {
		base, delta = op.operand, 0
	}
	sum, fits := op.add(base, delta)
	if !fits && op.overflow == failOnOverflow {
		c.Out.Null()
		return false
	}
	if op.verb == fieldSet {
		c.Out.Int(old)
	} else {
		c.Out.Int(sum)
	}
	if sum == old {
		return grew
	}
	writeBits(edit(c, op.offset, op.width), op.offset, op.width, uint64(sum))
	return true
}

// read returns the field's value in s.
func (op *fieldOp) read(s []byte) int64 {
	v := readBits(s, op.offset, op.width)
	if op.signed {
		return int64(v<<(64-op.width)) >> (64 - op.width)
	}
	return int64(v)
}

// add returns value+delta, wrapped or saturated to the field's range, and reports whether the exact sum fits.
func (op *fieldOp) add(value, delta int64) (sum int64, fits bool) {
	if op.signed {
		return op.addSigned(value, delta)
	}
	return op.addUnsigned(uint64(value), delta)
}

func (op *fieldOp) addUnsigned(value uint64, delta int64) (sum int64, fits bool) {
	limit := uint64(1)<<op.width - 1
	overflow := value > limit || delta > 0 && uint64(delta) > limit-value
	underflow := !overflow && delta < 0 && -uint64(delta) > value
	switch {
	case op.overflow == saturate && overflow:
		return int64(limit), false
	case op.overflow == saturate && underflow:
		return 0, false
	}
	return int64((value + uint64(delta)) & limit), !overflow && !underflow
}

// addSigned detects overflow with the same comparisons as Redis, including their wraparound. As a result, a value far
// below the field's minimum saturates to its maximum.
func (op *fieldOp) addSigned(value, delta int64) (sum int64, fits bool) {
	limit := int64(math.MaxInt64) >> (64 - op.width)
	lowest := -limit - 1
	maxDelta, minDelta := limit-value, lowest-value
	narrow := op.width < 64
	overflow := value > limit || (narrow || value >= 0 && delta > 0) && delta > maxDelta
	underflow := !overflow && (value < lowest || (narrow || value < 0 && delta < 0) && delta < minDelta)
	switch {
	case op.overflow == saturate && overflow:
		return limit, false
	case op.overflow == saturate && underflow:
		return lowest, false
	}
	return (value + delta) << (64 - op.width) >> (64 - op.width), !overflow && !underflow
}

func parseFields(c *engine.Ctx, ops []fieldOp) ([]fieldOp, bool) {
	mode := wrapAround
	for i := 2; i < len(c.Args); {
		op := fieldOp{overflow: mode}
		operands := 2
		remaining := len(c.Args) - i - 1
		switch {
		case c.ArgIs(i, "GET") && remaining >= 2:
		case c.ArgIs(i, "SET") && remaining >= 3:
			op.verb, operands = fieldSet, 3
		case c.ArgIs(i, "INCRBY") && remaining >= 3:
			op.verb, operands = fieldIncrBy, 3
		case c.ArgIs(i, "OVERFLOW") && remaining >= 1:
			var ok bool
			if mode, ok = parseOverflow(c, i+1); !ok {
				return nil, false
			}
			i += 2
			continue
		default:
			c.Out.Error(reply.ErrSyntax)
			return nil, false
		}
		if !op.parse(c, i) {
			return nil, false
		}
		ops = append(ops, op)
		i += 1 + operands
	}
	return ops, true
}

func parseOverflow(c *engine.Ctx, i int) (mode overflowMode, ok bool) {
	switch {
	case c.ArgIs(i, "WRAP"):
		return wrapAround, true
	case c.ArgIs(i, "SAT"):
		return saturate, true
	case c.ArgIs(i, "FAIL"):
		return failOnOverflow, true
	}
	c.Out.Error(errOverflow)
	return 0, false
}

// parse parses the type, offset and operand of the operation at argument i.
func (op *fieldOp) parse(c *engine.Ctx, i int) (ok bool) {
	if !op.parseType(c.Args[i+1]) {
		c.Out.Error(errFieldType)
		return false
	}
	if op.offset, ok = parseOffset(c, c.Args[i+2], int64(op.width)); !ok {
		return false
	}
	if op.verb != fieldGet {
		op.operand, ok = c.Int(i + 3)
	}
	return ok
}

// parseType parses a field type: i1 to i64, or u1 to u63.
func (op *fieldOp) parseType(arg []byte) bool {
	if len(arg) == 0 || arg[0] != 'i' && arg[0] != 'u' {
		return false
	}
	op.signed = arg[0] == 'i'
	n, ok := num.ParseInt(arg[1:])
	if !ok || n < 1 || n > 64 || n == 64 && !op.signed {
		return false
	}
	op.width = uint(n)
	return true
}
