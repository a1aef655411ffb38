package lua

// Native is a function that is written in Go. It reads its arguments with State.Arg and related methods, pushes its
// results, and returns their number.
type Native func(s *State) int

// Function is a closure or a native function.
type Function struct {
	proto    *Prototype // nil for a native function
	native   Native
	upvalues []Value
	object
	iterator iteratorKind
}

// cell holds a variable that several closures share and that is assigned after its declaration.
type cell struct {
	value Value
	mark  uint32
}

// The sizes in bytes that Go allocates. nativeSize is an allowance for the variables that a Go closure captures.
const (
	functionSize = 64
	nativeSize   = 64
	cellSize     = 24
)

// NewNative returns a function that calls native. The argument retained lists the values that native refers to, so that
// they count toward the memory limit for as long as the function lives.
func (h *Heap) NewNative(native Native, retained ...Value) Value {
	f := &Function{native: native, upvalues: retained}
	h.Allocate(f.size())
	return f.Value()
}

// Load returns the main function of a chunk.
func (h *Heap) Load(c *Chunk) Value { return h.newClosure(c.Main).Value() }

// newClosure returns a closure whose upvalues are still nil.
func (h *Heap) newClosure(p *Prototype) *Function {
	h.Allocate(functionSize + len(p.Captures)*valueSize)
	return &Function{proto: p, upvalues: make([]Value, len(p.Captures))}
}

func (f *Function) size() int {
	if f.IsNative() {
		return functionSize + nativeSize + len(f.upvalues)*valueSize
	}
	return functionSize + len(f.upvalues)*valueSize
}

// IsNative reports whether f is written in Go.
func (f *Function) IsNative() bool { return f.proto == nil }

// MayRetain reports whether a call of one of the functions could store a value where a later call would find it,
// provided that the globals are read-only.
func MayRetain(functions []Value) bool {
	seen := map[*Function]bool{}
	for pending := append([]Value(nil), functions...); len(pending) > 0; pending = pending[1:] {
		switch v := pending[0]; v.Type() {
		case TypeFunction:
			if f := v.Function(); !seen[f] {
				seen[f], pending = true, append(pending, f.upvalues...)
			}
		case TypeTable:
			if !v.Table().readOnly {
				return true
			}
		case TypeThread, typeCell:
			return true
		}
	}
	return false
}

// iteratorKind identifies the native functions whose work a generic for loop does without calling them.
type iteratorKind uint8

const (
	pairsIterator iteratorKind = iota + 1
	ipairsIterator
)

// NewNext returns the standard function next.
func NewNext() Value { return (&Function{native: nextPair, iterator: pairsIterator}).Value() }

// NewNextElement returns the iterator of the standard function ipairs.
func NewNextElement() Value {
	return (&Function{native: nextElement, iterator: ipairsIterator}).Value()
}

func nextPair(s *State) int {
	key, value := s.Next(s.CheckTable(1), s.Arg(2))
	if key.IsNil() {
		return s.Return(Nil)
	}
	return s.Return(key, value)
}

func nextElement(s *State) int {
	i := int(int32(s.CheckInt(2) + 1))
	if v := s.GetInt(s.CheckTable(1), i); !v.IsNil() {
		return s.Return(Int(i), v)
	}
	return 0
}
