package lua

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// stepsPerError approximates the cost of a Go panic.
const stepsPerError = 256

// Raise raises an error with any value.
func (s *State) Raise(v Value) {
	s.raised = v
	s.Work(stepsPerError)
	s.raising = true
	panic("lua: error outside TryCall")
}

// Fail raises an error whose message starts with the position of the call at the given level, if that is a call of a
// Lua function. Level 0 is the running function, so a native function blames its caller with level 1.
func (s *State) Fail(level int, message string) {
	b := s.NewBuffer()
	b.Add(s.Where(level))
	b.Add(message)
	s.Raise(b.Finish())
}

// Where returns the prefix that Fail gives a message, such as "file:12: ". It is empty if the call has no line.
func (s *State) Where(level int) string {
	if call, ok := s.CallAt(level); ok && call.Line > 0 {
		return ShortSource(call.Source, maxSourceInError) + ":" + strconv.Itoa(call.Line) + ": "
	}
	return ""
}

// maxSourceInError is the size of the buffer in which Lua 5.1 formats a source for an error at run time.
const maxSourceInError = 60

// ShortSource abbreviates the source of a chunk as Lua 5.1 does for a buffer of the given size.
func ShortSource(source string, size int) string {
	if name, ok := strings.CutPrefix(source, "="); ok {
		return name[:min(len(name), size-1)]
	}
	if file, ok := strings.CutPrefix(source, "@"); ok {
		if room := size - 8; len(file) > room {
			return "..." + file[len(file)-room:]
		}
		return file
	}
	start := source[:min(len(source), size-17)]
	if i := strings.IndexAny(start, "\r\n"); i >= 0 {
		start = start[:i]
	}
	if len(start) < len(source) {
		start += "..."
	}
	return `[string "` + start + `"]`
}

// CallInfo describes an active call.
type CallInfo struct {
	// Source is the source of the function's chunk. It is "=[C]" for a native function, and "=(tail call)" for a call
	// that a tail call has replaced. The line is -1 in those cases.
	Source string
	Line   int
	// Name is the name through which the function was called, or "" if it is not known.
	Name     string
	IsMethod bool
	IsNative bool
	// PC is the index of the current instruction, and Depth is the number of frames below this call.
	PC, Depth int
}

// CallAt describes the call at a level of the running coroutine. Level 0 is the running function, level 1 is its
// caller, and so on. The result is false if there is no such call.
func (s *State) CallAt(level int) (CallInfo, bool) {
	depth := len(s.frames) - 1
	for ; level > 0 && depth >= 0; depth-- {
		level -= 1 + s.frames[depth].tailCalls
		s.budget-- // Work could halt a run that the host is already examining.
	}
	switch {
	case level < 0:
		return CallInfo{Source: "=(tail call)", Line: -1, Depth: depth + 1}, true
	case depth < 0:
		return CallInfo{}, false
	}
	return s.CallAtDepth(depth), true
}

// CallAtDepth describes the call that has the given number of frames below it, which must not exceed that of level 0.
func (s *State) CallAtDepth(depth int) CallInfo {
	f := &s.frames[depth]
	info := CallInfo{Source: "=[C]", Line: -1, IsNative: true, Depth: depth}
	if p := f.function.proto; p != nil {
		info.PC = max(f.pc-1, 0)
		info.Source, info.Line, info.IsNative = p.Chunk.Source, int(p.Lines[info.PC]), false
	}
	if depth == 0 || f.tailCalls > 0 || s.frames[depth-1].function.IsNative() {
		return info
	}
	caller := &s.frames[depth-1]
	switch i := caller.function.proto.Code[caller.pc-1]; i.Op {
	case OpCall, OpTailCall:
		if operand := caller.operand(int(i.A)); operand != nil {
			info.Name, info.IsMethod = operand.Name, operand.Origin == OriginMethod
		}
	case OpIterate:
		info.Name = "(for generator)"
	}
	return info
}

// Variable is a local variable and its value.
type Variable struct {
	Name  string
	Value Value
}

// Locals returns the variables that are in scope in the call at the given depth, in the order of their declarations.
// The names of the variables that the compiler adds are in parentheses.
func (s *State) Locals(depth int) (variables []Variable) {
	f := &s.frames[depth]
	if f.function.IsNative() {
		return nil
	}
	for _, local := range f.function.proto.Locals {
		if int(local.Start) < f.pc && f.pc <= int(local.End) {
			v := s.stack[f.base+len(variables)]
			if c := v.cell(); c != nil {
				v = c.value
			}
			variables = append(variables, Variable{local.Name, v})
		}
	}
	return variables
}

// operand describes a register that the current instruction reads, or returns nil if nothing is known about it.
func (f *frame) operand(register int) *Operand {
	if f.function.IsNative() {
		return nil
	}
	operands, pc := f.function.proto.Operands, int32(f.pc-1)
	i, _ := slices.BinarySearchFunc(operands, pc, func(o Operand, pc int32) int { return cmp.Compare(o.PC, pc) })
	for ; i < len(operands) && operands[i].PC == pc; i++ {
		if int(operands[i].Register) == register {
			return &operands[i]
		}
	}
	return nil
}

// noRegister stands for the register of a value that is not an operand of the current instruction.
const noRegister = -1

// registerBase returns the index on the stack of the running function's first register.
func (s *State) registerBase() int {
	if len(s.frames) == 0 {
		return 0
	}
	return s.frames[len(s.frames)-1].base
}

// failOperand raises the error for an operation that is not defined for v, which came from the given register.
func (s *State) failOperand(operation string, v Value, register int) {
	what := "a " + v.Type().String() + " value"
	if len(s.frames) > 0 {
		if operand := s.frames[len(s.frames)-1].operand(register); operand != nil {
			name, _, _ := strings.Cut(operand.Name, "\x00")
			what = operand.Origin.String() + " '" + name + "' (" + what + ")"
		}
	}
	s.Fail(0, "attempt to "+operation+" "+what)
}
