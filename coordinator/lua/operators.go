package lua

import (
	"strings"

	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// The keys of metamethods.
var (
	eventIndex     = Constant("__index")
	eventNewIndex  = Constant("__newindex")
	eventCall      = Constant("__call")
	eventEqual     = Constant("__eq")
	eventLess      = Constant("__lt")
	eventLessEqual = Constant("__le")
	eventConcat    = Constant("__concat")
	eventNegate    = Constant("__unm")
	// arithmeticEvents is in the order of the operations from OpAdd to OpPow.
	arithmeticEvents = [...]Value{
		Constant("__add"), Constant("__sub"), Constant("__mul"),
		Constant("__div"), Constant("__mod"), Constant("__pow"),
	}
)

// maxIndexChain bounds a chain of tables that are linked by __index or __newindex, as in Lua 5.1.
const maxIndexChain = 100

// Metatable returns the metatable of any value, or nil if it has none.
func (s *State) Metatable(v Value) *Table {
	if t := v.Table(); t != nil {
		return t.meta
	}
	if v.IsString() {
		return s.StringMetatable
	}
	return nil
}

// SetMetatable sets the metatable of t, or removes it if meta is nil. It raises an error if t is read-only.
func (s *State) SetMetatable(t, meta *Table) {
	s.CheckWritable(t)
	t.meta = meta
}

// Metamethod returns a field of the metatable of v, or nil. The event must come from Constant.
func (s *State) Metamethod(v, event Value) Value {
	if meta := s.Metatable(v); meta != nil {
		return s.Field(meta, event)
	}
	return Nil
}

// ReadOnlyMessage is the error message for an attempt to change a read-only table.
const ReadOnlyMessage = "Attempt to modify a readonly table"

// CheckWritable raises an error if t is read-only.
func (s *State) CheckWritable(t *Table) {
	if t.readOnly {
		s.Fail(0, ReadOnlyMessage)
	}
}

// writableSlot is like slot, but raises an error if t is read-only or the key is invalid.
func (s *State) writableSlot(t *Table, key Value) *Value {
	s.CheckWritable(t)
	switch {
	case key.IsNil():
		s.Fail(0, "table index is nil")
	case key.IsNumber() && key.Number() != key.Number():
		s.Fail(0, "table index is NaN")
	}
	return s.slot(t, key)
}

// Set assigns t[key] without consulting metamethods. It raises an error if t is read-only or the key is nil or NaN.
func (s *State) Set(t *Table, key, value Value) { *s.writableSlot(t, key) = value }

// SetInt is like Set for an integer key.
func (s *State) SetInt(t *Table, key int, value Value) {
	if uint(key-1) < uint(len(t.array)) && !t.readOnly {
		t.array[key-1] = value
		return
	}
	s.Set(t, Int(key), value)
}

// Next returns the entry that follows key in a traversal of t, or the first entry if key is nil. The returned key is
// nil at the end. Next raises an error if t does not have the key.
func (s *State) Next(t *Table, key Value) (nextKey, value Value) {
	position := s.positionAfter(t, key)
	if position < 0 {
		s.Fail(0, "invalid key to 'next'")
	}
	nextKey, value, _ = s.entryFrom(t, position)
	return nextKey, value
}

// Index returns v[key], and consults metamethods.
func (s *State) Index(v, key Value) Value { return s.index(v, key, noRegister) }

// index implements Index. Like the other operators, it takes the register of its operand for use in error messages.
func (s *State) index(v, key Value, register int) Value {
	for range maxIndexChain {
		t := v.Table()
		if t != nil {
			if result := s.Get(t, key); !result.IsNil() {
				return result
			}
		}
		method := s.Metamethod(v, eventIndex)
		switch {
		case method.Function() != nil:
			return s.Invoke(method, v, key)
		case method.IsNil() && t != nil:
			return Nil
		case method.IsNil():
			s.failOperand("index", v, register)
		}
		v, register = method, noRegister
		s.Work(1)
	}
	s.Fail(0, "loop in gettable")
	return Nil
}

// assign performs v[key] = value.
func (s *State) assign(v, key, value Value, register int) {
	for range maxIndexChain {
		method := s.Metamethod(v, eventNewIndex)
		if t := v.Table(); t != nil {
			// As in Lua 5.1, the key gets a slot even if the metamethod takes the value. That affects the order of
			// pairs.
			if slot := s.writableSlot(t, key); method.IsNil() || !slot.IsNil() {
				*slot = value
				return
			}
		} else if method.IsNil() {
			s.failOperand("index", v, register)
		}
		if method.Function() != nil {
			s.Invoke(method, v, key, value)
			return
		}
		v, register = method, noRegister
		s.Work(1)
	}
	s.Fail(0, "loop in settable")
}

// eitherMetamethod returns the metamethod of a, or that of b if a has none.
func (s *State) eitherMetamethod(a, b, event Value) Value {
	if method := s.Metamethod(a, event); !method.IsNil() {
		return method
	}
	return s.Metamethod(b, event)
}

// sharedMetamethod returns the metamethod of a if b has the same one, and nil otherwise.
func (s *State) sharedMetamethod(a, b, event Value) Value {
	if method := s.Metamethod(a, event); s.RawEqual(method, s.Metamethod(b, event)) {
		return method
	}
	return Nil
}

// compute applies one of the operations from OpAdd to OpPow to two numbers.
func compute(op Op, a, b float64) float64 {
	switch op {
	case OpAdd:
		return a + b
	case OpSub:
		return a - b
	case OpMul:
		return a * b
	case OpDiv:
		return a / b
	case OpMod:
		return numeric.Mod(a, b)
	}
	return numeric.Pow(a, b)
}

// arithmetic applies OpNegate or one of the operations from OpAdd to OpPow. For OpNegate, both operands are the same.
func (s *State) arithmetic(op Op, a, b Value, registerA, registerB int) Value {
	const steps, stepsPerPower = 8, 64
	s.Work(steps)
	if op == OpPow {
		s.Work(stepsPerPower)
	}
	x, aIsNumeric := s.ToNumber(a)
	y, bIsNumeric := s.ToNumber(b)
	event := eventNegate
	switch {
	case aIsNumeric && op == OpNegate:
		return Number(-x)
	case aIsNumeric && bIsNumeric:
		return Number(compute(op, x, y))
	case op != OpNegate:
		event = arithmeticEvents[op-OpAdd]
	}
	method := s.eitherMetamethod(a, b, event)
	if method.IsNil() {
		if aIsNumeric {
			a, registerA = b, registerB
		}
		s.failOperand("perform arithmetic on", a, registerA)
	}
	return s.Invoke(method, a, b)
}

// Equal returns the result of a == b.
func (s *State) Equal(a, b Value) bool {
	if a.Table() == nil || b.Table() == nil || a == b {
		return s.RawEqual(a, b)
	}
	method := s.sharedMetamethod(a, b, eventEqual)
	return !method.IsNil() && s.Invoke(method, a, b).Truthy()
}

// Less returns the result of a < b.
func (s *State) Less(a, b Value) bool {
	switch {
	case a.IsNumber() && b.IsNumber():
		return a.Number() < b.Number()
	case a.IsString() && b.IsString():
		return s.compareStrings(a.Text(), b.Text()) < 0
	}
	return s.Invoke(s.lessMetamethod(a, b), a, b).Truthy()
}

func (s *State) lessEqual(a, b Value) bool {
	switch {
	case a.IsNumber() && b.IsNumber():
		return a.Number() <= b.Number()
	case a.IsString() && b.IsString():
		return s.compareStrings(a.Text(), b.Text()) <= 0
	}
	if method := s.sharedMetamethod(a, b, eventLessEqual); !method.IsNil() {
		return s.Invoke(method, a, b).Truthy()
	}
	return !s.Invoke(s.lessMetamethod(a, b), b, a).Truthy()
}

// lessMetamethod returns the metamethod that orders two values, and raises an error if there is none.
func (s *State) lessMetamethod(a, b Value) Value {
	method := s.sharedMetamethod(a, b, eventLess)
	if !method.IsNil() {
		return method
	}
	// Lua 5.1 tells the names of types apart by their third letters, so it confuses strings with threads.
	first, second := a.Type().String(), b.Type().String()
	if first[2] == second[2] {
		s.Fail(0, "attempt to compare two "+first+" values")
	}
	s.Fail(0, "attempt to compare "+first+" with "+second)
	return Nil
}

func (s *State) compareStrings(a, b string) int {
	s.Scan(min(len(a), len(b)))
	return strings.Compare(a, b)
}

func isConcatenable(v Value) bool { return v.IsString() || v.IsNumber() }

// concat concatenates the registers from first to last, which it may overwrite. It works from right to left, and joins
// each run of strings and numbers at once.
func (s *State) concat(first, last int) Value {
	base := s.registerBase()
	for last > first {
		start := last + 1
		for start > first && isConcatenable(s.stack[base+start-1]) {
			start--
		}
		var result Value
		if start < last {
			result = s.join(s.stack[base+start : base+last+1])
		} else {
			start = last - 1
			result = s.concatByMetamethod(s.stack[base+start], s.stack[base+last], start)
		}
		s.stack[base+start], last = result, start
	}
	return s.stack[base+first]
}

// join concatenates strings and numbers.
func (s *State) join(parts []Value) Value {
	size := 0
	for i, part := range parts {
		if part.IsNumber() {
			parts[i] = s.ToString(part)
		}
		size += len(parts[i].Text())
	}
	text := s.NewBytes(size)[:0]
	for _, part := range parts {
		text = append(text, part.Text()...)
	}
	return Borrow(text)
}

// concatByMetamethod concatenates the values of a register and the next register.
func (s *State) concatByMetamethod(a, b Value, register int) Value {
	method := s.eitherMetamethod(a, b, eventConcat)
	if method.IsNil() {
		if isConcatenable(a) {
			a, register = b, register+1
		}
		s.failOperand("concatenate", a, register)
	}
	return s.Invoke(method, a, b)
}
