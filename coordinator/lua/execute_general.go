package lua

// executeGeneral executes the current instruction of f in the cases that involve a conversion, a metamethod or an
// error. It also executes the instructions that are rare. f and the registers are stale after any call.
func (s *State) executeGeneral(f *frame, i *Instruction) {
	r, k := (*registers)(s.stack[f.base:]), f.function.proto.Constants
	a, b, target := r[i.A], r[i.B], f.base+int(i.A)
	s.top = f.end()
	switch i.Op {
	case OpNewCell:
		s.Allocate(cellSize)
		s.store(target, (&cell{value: a}).toValue())
	case OpGetGlobal:
		s.store(target, s.Index(s.Globals.Value(), k[i.X]))
	case OpSetGlobal:
		s.assign(s.Globals.Value(), k[i.X], a, noRegister)
	case OpGetIndex:
		s.store(target, s.index(b, r[i.C], int(i.B)))
	case OpSetIndex:
		s.assign(b, r[i.C], a, int(i.B))
	case OpGetField:
		s.store(target, s.index(b, k[i.X], int(i.B)))
	case OpSetField:
		s.assign(b, k[i.X], a, int(i.B))
	case OpGetItem:
		s.store(target, s.index(b, Int(int(i.X)), int(i.B)))
	case OpMethod:
		s.store(target+1, b)
		s.store(target, s.index(b, k[i.X], int(i.B)))

	case OpAdd, OpSub, OpMul, OpDiv, OpMod, OpPow:
		s.store(target, s.arithmetic(i.Op, b, r[i.C], int(i.B), int(i.C)))
	case OpAddK, OpSubK, OpMulK, OpDivK, OpModK, OpPowK:
		s.store(target, s.arithmetic(i.Op-OpAddK+OpAdd, b, k[i.X], int(i.B), noRegister))
	case OpNegate:
		s.store(target, s.arithmetic(OpNegate, b, b, int(i.B), int(i.B)))
	case OpLength:
		s.failOperand("get length of", b, int(i.B))
	case OpConcat:
		s.store(target, s.concat(int(i.B), int(i.C)))

	case OpEqual:
		s.jump(i.jumpIf(s.Equal(a, b)))
	case OpLess:
		s.jump(i.jumpIf(s.Less(a, b)))
	case OpLessEqual:
		s.jump(i.jumpIf(s.lessEqual(a, b)))
	case OpLessK:
		s.jump(i.jumpIf(s.Less(a, k[i.B])))
	case OpLessEqualK:
		s.jump(i.jumpIf(s.lessEqual(a, k[i.B])))
	case OpGreaterK:
		s.jump(i.jumpIf(s.Less(k[i.B], a)))
	case OpGreaterEqualK:
		s.jump(i.jumpIf(s.lessEqual(k[i.B], a)))

	case OpForPrepare:
		s.convertLoopBounds(r[i.A : i.A+3])
		s.jump(-1) // The instruction is repeated with the numbers.
	case OpIterate:
		s.callIterator(target, i)
	case OpVarargs:
		s.copyVarargs(f, target, int(i.B)-1)
	case OpArgTable:
		s.store(target, s.newArgTable(s.varargs(f)).Value())
	case OpHook:
		s.Hook()
	}
}

// store sets a slot of the stack. Unlike in an assignment, the stack is certain to be read after v has been computed.
func (s *State) store(at int, v Value) { s.stack[at] = v }

func (s *State) jump(distance int) { s.frames[len(s.frames)-1].pc += distance }

func (s *State) convertLoopBounds(bounds []Value) {
	for i, name := range [...]string{"initial value", "limit", "step"} {
		n, ok := s.ToNumber(bounds[i])
		if !ok {
			s.Fail(0, "'for' "+name+" must be a number")
		}
		bounds[i] = Number(n)
	}
}

// callIterator implements OpIterate for a loop whose iterator is at stack[at].
func (s *State) callIterator(at int, i *Instruction) {
	s.top = at + 3
	s.Return(s.stack[at], s.stack[at+1], s.stack[at+2])
	s.Call(2, int(i.C))
	if s.stack[at+2] = s.stack[at+3]; !s.stack[at+2].IsNil() {
		s.Work(-int(i.X))
		s.jump(int(i.X))
	}
}

// copyVarargs copies n variable arguments to the stack, or all of them if n is Many.
func (s *State) copyVarargs(f *frame, to, n int) {
	if n == Many {
		n = len(s.varargs(f))
	}
	s.Work(n)
	s.ensure(to + n)
	s.top = to + n
	copied := copy(s.stack[to:s.top], s.varargs(f))
	clear(s.stack[to+copied : s.top])
}

// newArgTable returns the table that Lua 5.1 provides as the variable arg.
func (s *State) newArgTable(varargs []Value) *Table {
	t := s.NewTable(len(varargs), 1)
	copy(t.array, varargs)
	s.Define(t, "n", Int(len(varargs)))
	return t
}
