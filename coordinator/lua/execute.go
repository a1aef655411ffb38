package lua

import (
	"math"

	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// registers is the part of the stack that a function's instructions can address.
type registers = [registerWindow]Value

// execute runs Lua functions until only floor frames remain or the coroutine yields.
//
// The switch handles the common case of each instruction and continues with the next one. Every other case leaves the
// switch and goes to executeGeneral, which may call functions and so move the stack and the frames.
func (s *State) execute(floor int) {
load:
	f := &s.frames[len(s.frames)-1]
	code, k := f.function.proto.Code, f.function.proto.Constants
	r, pc := (*registers)(s.stack[f.base:]), f.pc
	for {
		i := &code[pc]
		pc++
		f.pc = pc
		switch i.Op {
		case OpMove:
			r[i.A] = r[i.B]
			continue
		case OpConstant:
			r[i.A] = k[i.X]
			continue
		case OpNil:
			for n := range i.B {
				r[i.A+n] = Nil
			}
			continue
		case OpBool:
			r[i.A] = Bool(i.B != 0)
			pc += int(i.X)
			continue

		case OpUpvalue:
			r[i.A] = f.function.upvalues[i.B]
			continue
		case OpGetCell:
			r[i.A] = r[i.B].cell().value
			continue
		case OpSetCell:
			r[i.B].cell().value = r[i.A]
			continue
		case OpGetUpvalueCell:
			r[i.A] = f.function.upvalues[i.B].cell().value
			continue
		case OpSetUpvalueCell:
			f.function.upvalues[i.B].cell().value = r[i.A]
			continue
		case OpClosure:
			s.capture(f.function, r, i)
			continue

		case OpGetGlobal:
			if v := s.Field(s.Globals, k[i.X]); !v.IsNil() {
				r[i.A] = v
				continue
			}
		case OpGetField:
			if t := r[i.B].Table(); t != nil {
				if n := t.homeNode(k[i.X]); n != nil && n.key == k[i.X] && !n.value.IsNil() {
					r[i.A] = n.value
					continue
				}
				if v := s.Field(t, k[i.X]); !v.IsNil() || t.meta == nil {
					r[i.A] = v
					continue
				}
			}
		case OpSetField:
			if t := r[i.B].Table(); t != nil && t.meta == nil && !t.readOnly {
				if n := t.homeNode(k[i.X]); n != nil && (n.key == k[i.X] || n.key.IsNil()) {
					n.key, n.value = k[i.X], r[i.A]
				} else {
					*s.fieldSlot(t, k[i.X]) = r[i.A]
				}
				continue
			}
		case OpGetItem:
			if t := r[i.B].Table(); t != nil && uint(i.X-1) < uint(len(t.array)) {
				if v := t.array[i.X-1]; !v.IsNil() || t.meta == nil {
					r[i.A] = v
					continue
				}
			}
		case OpGetIndex:
			if t := r[i.B].Table(); t != nil {
				var v Value
				if n, ok := t.arrayIndex(r[i.C]); ok {
					v = t.array[n]
				} else {
					v = s.Get(t, r[i.C])
				}
				if !v.IsNil() || t.meta == nil {
					r[i.A] = v
					continue
				}
			}
		case OpSetIndex:
			if t := r[i.B].Table(); t != nil && t.meta == nil && !t.readOnly {
				if n, ok := t.arrayIndex(r[i.C]); ok {
					t.array[n] = r[i.A]
				} else {
					s.Set(t, r[i.C], r[i.A])
				}
				continue
			}
		case OpNewTable:
			r[i.A] = s.NewTable(int(i.X), 1<<i.B>>1).Value()
			continue
		case OpSetList:
			s.setList(f.base+int(i.A), int(i.B)-1, int(i.X))
			continue

		case OpAdd:
			if a, b := r[i.B], r[i.C]; a.IsNumber() && b.IsNumber() {
				r[i.A] = Number(a.Number() + b.Number())
				continue
			}
		case OpSub:
			if a, b := r[i.B], r[i.C]; a.IsNumber() && b.IsNumber() {
				r[i.A] = Number(a.Number() - b.Number())
				continue
			}
		case OpMul:
			if a, b := r[i.B], r[i.C]; a.IsNumber() && b.IsNumber() {
				r[i.A] = Number(a.Number() * b.Number())
				continue
			}
		case OpDiv:
			if a, b := r[i.B], r[i.C]; a.IsNumber() && b.IsNumber() {
				r[i.A] = Number(a.Number() / b.Number())
				continue
			}
		case OpMod:
			if a, b := r[i.B], r[i.C]; a.IsNumber() && b.IsNumber() {
				r[i.A] = Number(numeric.Mod(a.Number(), b.Number()))
				continue
			}
		case OpAddK:
			if a := r[i.B]; a.IsNumber() {
				r[i.A] = Number(a.Number() + k[i.X].Number())
				continue
			}
		case OpSubK:
			if a := r[i.B]; a.IsNumber() {
				r[i.A] = Number(a.Number() - k[i.X].Number())
				continue
			}
		case OpMulK:
			if a := r[i.B]; a.IsNumber() {
				r[i.A] = Number(a.Number() * k[i.X].Number())
				continue
			}
		case OpDivK:
			if a := r[i.B]; a.IsNumber() {
				r[i.A] = Number(a.Number() / k[i.X].Number())
				continue
			}
		case OpModK:
			if a := r[i.B]; a.IsNumber() {
				r[i.A] = Number(numeric.Mod(a.Number(), k[i.X].Number()))
				continue
			}
		case OpNot:
			r[i.A] = Bool(!r[i.B].Truthy())
			continue
		case OpLength:
			if t := r[i.B].Table(); t != nil {
				r[i.A] = Int(s.Len(t))
				continue
			}
			if v := r[i.B]; v.IsString() {
				r[i.A] = Int(len(v.Text()))
				continue
			}

		case OpJump:
			pc += int(i.X)
			continue
		case OpLoop:
			pc += int(i.X)
			s.Work(-int(i.X))
			continue
		case OpTest:
			pc += i.jumpIf(r[i.A].Truthy())
			continue
		case OpTestSet:
			if v := r[i.B]; v.Truthy() == (i.C != 0) {
				r[i.A] = v
				pc += int(i.X)
			}
			continue
		case OpEqual:
			if a, b := r[i.A], r[i.B]; a.IsNumber() && b.IsNumber() {
				pc += i.jumpIf(a.Number() == b.Number())
				continue
			} else if t := a.Table(); t == nil || t.meta == nil {
				pc += i.jumpIf(s.RawEqual(a, b))
				continue
			}
		case OpEqualK:
			if a, b := r[i.A], k[i.B]; b.IsNumber() {
				pc += i.jumpIf(a.IsNumber() && a.Number() == b.Number())
			} else {
				pc += i.jumpIf(a == b || b.IsString() && s.RawEqual(a, b))
			}
			continue
		case OpLess:
			if a, b := r[i.A], r[i.B]; a.IsNumber() && b.IsNumber() {
				pc += i.jumpIf(a.Number() < b.Number())
				continue
			}
		case OpLessEqual:
			if a, b := r[i.A], r[i.B]; a.IsNumber() && b.IsNumber() {
				pc += i.jumpIf(a.Number() <= b.Number())
				continue
			}
		case OpLessK:
			if a := r[i.A]; a.IsNumber() {
				pc += i.jumpIf(a.Number() < k[i.B].Number())
				continue
			}
		case OpLessEqualK:
			if a := r[i.A]; a.IsNumber() {
				pc += i.jumpIf(a.Number() <= k[i.B].Number())
				continue
			}
		case OpGreaterK:
			if a := r[i.A]; a.IsNumber() {
				pc += i.jumpIf(a.Number() > k[i.B].Number())
				continue
			}
		case OpGreaterEqualK:
			if a := r[i.A]; a.IsNumber() {
				pc += i.jumpIf(a.Number() >= k[i.B].Number())
				continue
			}

		case OpForPrepare:
			if r[i.A].IsNumber() && r[i.A+1].IsNumber() && r[i.A+2].IsNumber() {
				r[i.A] = Number(r[i.A].Number() - r[i.A+2].Number())
				pc += int(i.X)
				continue
			}
		case OpForLoop:
			step, limit := r[i.A+2].Number(), r[i.A+1].Number()
			if index := r[i.A].Number() + step; step > 0 && index <= limit || !(step > 0) && limit <= index {
				r[i.A], r[i.A+3] = Number(index), Number(index)
				pc += int(i.X)
				s.Work(-int(i.X))
			}
			continue
		case OpIterate:
			if s.iterateTable(r, i) {
				if r[i.A+2] = r[i.A+3]; !r[i.A+2].IsNil() {
					pc += int(i.X)
					s.Work(-int(i.X))
				}
				continue
			}

		case OpCall:
			if i.B != 0 {
				s.top = f.base + int(i.A) + int(i.B)
			}
			if s.enter(f.base+int(i.A), int(i.C)-1) {
				return
			}
			goto load
		case OpTailCall:
			if i.B != 0 {
				s.top = f.base + int(i.A) + int(i.B)
			}
			if s.tailCall(f.base + int(i.A)) {
				return
			}
			goto load
		case OpReturn:
			if i.B == 2 && f.wanted == 1 {
				s.stack[f.result], s.top = r[i.A], f.result+1
				s.frames = s.frames[:len(s.frames)-1]
			} else {
				s.leave(f.base+int(i.A), s.count(f.base+int(i.A), int(i.B)-1))
			}
			if len(s.frames) == floor {
				return
			}
			goto load
		}
		s.executeGeneral(f, i)
		goto load
	}
}

// jumpIf returns the distance that a conditional instruction jumps.
func (i *Instruction) jumpIf(condition bool) int {
	if condition == (i.C != 0) {
		return int(i.X)
	}
	return 0
}

// count resolves a number of values that start at stack[first], which may be Many.
func (s *State) count(first, n int) int {
	if n == Many {
		return s.top - first
	}
	return n
}

// capture implements OpClosure. It stores the closure first, because a local function may capture itself.
func (s *State) capture(enclosing *Function, r *registers, i *Instruction) {
	closure := s.newClosure(enclosing.proto.Functions[i.X])
	r[i.A] = closure.Value()
	for n, c := range closure.proto.Captures {
		if c.IsUpvalue {
			closure.upvalues[n] = enclosing.upvalues[c.Index]
		} else {
			closure.upvalues[n] = r[c.Index]
		}
	}
}

// setList stores the n values after the table at stack[at] in that table, after its first offset elements.
func (s *State) setList(at, n, offset int) {
	t, n := s.stack[at].Table(), s.count(at+1, n)
	if offset+n > len(t.array) {
		s.Resize(t, offset+n, len(t.nodes))
	}
	copy(t.array[offset:], s.stack[at+1:at+1+n])
}

// iterateTable sets the variables of a loop over pairs or ipairs. It returns false if the iterator has to be called.
func (s *State) iterateTable(r *registers, i *Instruction) bool {
	iterator, t, key := r[i.A].Function(), r[i.A+1].Table(), r[i.A+2]
	if iterator == nil || t == nil || i.C > 2 {
		return false
	}
	var value Value
	switch iterator.iterator {
	case pairsIterator:
		position := s.positionAfter(t, key)
		if position < 0 {
			return false
		}
		key, value, _ = s.entryFrom(t, position)
	case ipairsIterator:
		if !key.IsNumber() || !(math.Abs(key.Number()) < math.MaxInt32) {
			return false
		}
		next := int(key.Number()) + 1
		if key, value = Int(next), s.GetInt(t, next); value.IsNil() {
			key = Nil
		}
	default:
		return false
	}
	r[i.A+3], r[i.A+4] = key, value
	return true
}
