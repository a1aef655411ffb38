package regex

import (
	"errors"
	"slices"
)

// ErrBudget means that compiling or matching would take more steps than the budget has left.
var ErrBudget = errors.New("regular expression is too complex")

// CompileSteps is the number of steps that compiling one node of a syntax tree costs. A pattern has at most two nodes
// per byte, plus two, but {m,n} compiles its operand up to n times. A step takes a few nanoseconds.
const CompileSteps = 32

// instruction is a state of the nondeterministic automaton. Its op is never opSequence or opRepeat.
type instruction struct {
	op        op
	next, alt int32    // the instructions that follow; only opChoice has an alt
	set       *byteSet // the bytes that opByte consumes
}

// Regexp is a compiled expression. Matching modifies it, so it is not safe for concurrent use.
type Regexp struct {
	program  []instruction
	entry    int32
	anchored bool // a match can begin only at the start of the string
	// classes maps bytes to classes, such that the expression treats all bytes of a class alike.
	classes    [256]uint8
	numClasses int
	automaton
}

// Compile compiles a pattern and subtracts the steps that it took from the budget. With nocase, ASCII letters match in
// either case. The error is a SyntaxError, ErrBackreference or ErrBudget. The caller must limit the length of the
// pattern, because parsing is recursive and is not charged.
func Compile(pattern []byte, nocase bool, budget *int) (*Regexp, error) {
	tree, err := parse(pattern, nocase)
	if err != nil {
		return nil, err
	}
	c := compiler{program: make([]instruction, 0, len(pattern)+1), edges: wordBytes.edges(), budget: budget}
	entry := c.compile(&tree, c.emit(instruction{op: opAccept}))
	if *budget < 0 {
		return nil, ErrBudget
	}
	re := &Regexp{program: c.program, entry: entry, anchored: tree.isAnchored(), numClasses: 1}
	for b := 1; b < len(re.classes); b++ {
		if c.edges.has(byte(b)) {
			re.numClasses++
		}
		re.classes[b] = uint8(re.numClasses - 1)
	}
	re.visited = make([]uint32, len(re.program))
	return re, nil
}

// isAnchored reports whether every alternative of e starts with ^.
func (e *expr) isAnchored() bool {
	switch e.op {
	case opSequence:
		return len(e.operands) > 0 && e.operands[0].isAnchored()
	case opChoice:
		return !slices.ContainsFunc(e.operands, func(operand expr) bool { return !operand.isAnchored() })
	default:
		return e.op == opStart
	}
}

type compiler struct {
	program []instruction
	edges   byteSet // the bytes at which a new class begins
	budget  *int
}

func (c *compiler) emit(in instruction) int32 {
	c.program = append(c.program, in)
	return int32(len(c.program) - 1)
}

// compile emits instructions that match e and continue at next. It returns the first of them.
func (c *compiler) compile(e *expr, next int32) int32 {
	if *c.budget -= CompileSteps; *c.budget < 0 {
		return next
	}
	switch e.op {
	case opSequence:
		for i := len(e.operands) - 1; i >= 0; i-- {
			next = c.compile(&e.operands[i], next)
		}
		return next
	case opChoice:
		entry := c.compile(&e.operands[0], next)
		for i := 1; i < len(e.operands); i++ {
			entry = c.emit(instruction{op: opChoice, next: entry, alt: c.compile(&e.operands[i], next)})
		}
		return entry
	case opRepeat:
		return c.repeat(e, next)
	default:
		c.edges = c.edges.union(e.set.edges())
		return c.emit(instruction{op: e.op, next: next, set: &e.set})
	}
}

// repeat emits the optional repetitions of an operand, and then the mandatory ones that precede them.
func (c *compiler) repeat(e *expr, next int32) int32 {
	operand, entry, mandatory := &e.operands[0], next, e.min
	if e.max == unbounded {
		entry = c.emit(instruction{op: opChoice, alt: next})
		body := c.compile(operand, entry)
		c.program[entry].next = body
		if mandatory > 0 {
			entry, mandatory = body, mandatory-1
		}
	}
	for range e.max - e.min {
		entry = c.emit(instruction{op: opChoice, next: c.compile(operand, entry), alt: next})
	}
	for range mandatory {
		entry = c.compile(operand, entry)
	}
	return entry
}
