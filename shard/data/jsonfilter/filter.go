package jsonfilter

import "errors"

// ErrTooComplex is the error for an expression that is too long, or that takes too long on a single object.
var ErrTooComplex = errors.New("FILTER expression is too complex")

// The cost of Match is measured in bytes of JSON that could be read in the same time. For one object it may be at most
// baseCost plus costPerByte for each of its bytes, so the time is linear in the size of the data.
const (
	instructionCost = 8
	baseCost        = 1 << 24
	costPerByte     = 64
)

// Filter is a compiled expression. It is not safe for concurrent use.
type Filter struct {
	program  []instruction
	members  map[string]*value // the values of the selectors, by name
	selected []*value          // the same values, in a form that is faster to visit
	stack    []value
	err      error
}

// Err returns ErrTooComplex if a call of Match has given up. All later calls then return false at once.
func (f *Filter) Err() error { return f.err }

// Match reports whether the expression is true for a JSON object, which it does not modify. It reads the object only up
// to the last selected member, and so overlooks later mistakes. cost is the time that it has taken, in bytes of JSON.
func (f *Filter) Match(object []byte) (matches bool, cost int) {
	if len(object) == 0 || f.err != nil {
		return false, 0
	}
	in := jsonReader{scanner{object}}
	found := in.selectMembers(f)
	if cost = len(object) - len(in.rest) + len(f.selected); !found {
		return false, cost
	}
	f.stack = f.stack[:0]
	for _, step := range f.program {
		if cost += f.execute(step); cost > baseCost+costPerByte*len(object) {
			f.err = ErrTooComplex
			return false, cost
		}
	}
	return f.stack[0].isTrue(), cost
}

// execute runs one instruction and returns its cost.
func (f *Filter) execute(step instruction) (cost int) {
	if step.operand != nil {
		f.stack = append(f.stack, *step.operand)
		return instructionCost
	}
	right := &f.stack[len(f.stack)-1]
	if step.operator != not {
		f.stack = f.stack[:len(f.stack)-1]
	}
	left := &f.stack[len(f.stack)-1]
	cost = (1+len(right.elements))*(instructionCost+len(left.text)/instructionCost) + len(right.text)
	*left = step.operator.apply(left, right)
	return cost
}
