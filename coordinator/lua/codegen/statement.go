package codegen

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/syntax"
)

func (f *function) statements(list []syntax.Stmt) {
	for _, s := range list {
		f.hook(s.FirstLine())
		f.statement(s)
		f.free = len(f.locals)
	}
}

// hook continues the code at a line where a debugger can stop.
func (f *function) hook(line int) {
	f.line = line
	if f.hooks {
		f.emit(lua.OpHook, 0, 0, 0, 0)
	}
}

func (f *function) block(list []syntax.Stmt) {
	outer := len(f.locals)
	f.statements(list)
	f.endScope(outer)
}

// loopBody compiles the body of a loop, in which break jumps to end. The variables of the body remain in scope.
func (f *function) loopBody(loop syntax.Stmt, body []syntax.Stmt, end *label) {
	outer := f.breaks
	f.breaks = end
	f.hook(loop.FirstLine())
	f.statements(body)
	f.breaks = outer
}

func (f *function) statement(s syntax.Stmt) {
	switch s := s.(type) {
	case *syntax.Local:
		f.pushExactly(s.Values, len(s.Variables))
		f.declare(s.Variables...)
	case *syntax.LocalFunction:
		f.localFunction(s)
	case *syntax.Assign:
		f.assign(s)
	case *syntax.CallStmt:
		f.call(s.Call, lua.OpCall, 0)
	case *syntax.Do:
		f.block(s.Body)
	case *syntax.If:
		f.ifStatement(s)
	case *syntax.While:
		f.whileLoop(s)
	case *syntax.Repeat:
		f.repeatLoop(s)
	case *syntax.NumericFor:
		f.numericFor(s)
	case *syntax.GenericFor:
		f.genericFor(s)
	case *syntax.Return:
		f.returnStatement(s)
	case *syntax.Break:
		f.skipTo(f.breaks)
	}
}

func (f *function) localFunction(s *syntax.LocalFunction) {
	if !inCell(s.Variable) {
		r := f.reserve(1)
		f.declare(s.Variable)
		f.closure(s.Function, r)
		return
	}
	cell := f.pushExactly(nil, 1)
	f.declare(s.Variable)
	f.emit(lua.OpSetCell, f.push(s.Function), cell, 0, 0)
}

// target is the left-hand side of an assignment. If it is an index, table and key are its registers, or unread.
type target struct {
	expr       syntax.Expr
	table, key int
}

// unread stands for the register of a local variable, which is read only when the assignment happens, as in Lua 5.1. It
// also stands for a key that the instruction holds as a constant.
const unread = -1

// assign evaluates the targets and then the values from left to right, and assigns from right to left.
func (f *function) assign(s *syntax.Assign) {
	targets := make([]target, len(s.Targets))
	for i, e := range s.Targets {
		targets[i] = f.prepare(e, s.Targets[i+1:])
	}
	last := len(targets) - 1
	var first int
	if len(s.Values) != len(targets) {
		first = f.pushExactly(s.Values, len(targets))
	} else {
		first = f.free
		for _, e := range s.Values[:last] {
			f.push(e)
		}
		if v := f.local(targets[last].expr); v != nil && !inCell(v) {
			f.evaluate(s.Values[last], f.registers[v])
		} else {
			f.store(targets[last], f.register(s.Values[last]), s.Line)
		}
		targets = targets[:last]
	}
	for i, t := range slices.Backward(targets) {
		f.store(t, first+i, s.Line)
	}
}

// prepare evaluates the table and key of a target. It copies a variable that one of the later targets will change.
func (f *function) prepare(e syntax.Expr, later []syntax.Expr) target {
	t := target{e, unread, unread}
	index, ok := e.(*syntax.Index)
	if !ok {
		return t
	}
	mustRead := func(e syntax.Expr) bool {
		v := f.local(e)
		return v == nil || slices.ContainsFunc(later, func(other syntax.Expr) bool { return f.local(other) == v })
	}
	if mustRead(index.Table) {
		t.table = f.push(index.Table)
	}
	if _, isField := syntax.ConstantOf[string](index.Key); !isField && mustRead(index.Key) {
		t.key = f.push(index.Key)
	}
	return t
}

// store assigns the value in a register to a target.
func (f *function) store(t target, value, line int) {
	free := f.free
	f.line = line
	switch e := t.expr.(type) {
	case *syntax.Name:
		f.storeName(e, value)
	case *syntax.Index:
		if t.table == unread {
			t.table = f.register(e.Table)
		}
		name, isField := syntax.ConstantOf[string](e.Key)
		if !isField && t.key == unread {
			t.key = f.register(e.Key)
		}
		f.describe(t.table, e.Table)
		if isField {
			f.emit(lua.OpSetField, value, t.table, 0, f.constant(name))
		} else {
			f.emit(lua.OpSetIndex, value, t.table, t.key, 0)
		}
	}
	f.free = free
}

func (f *function) storeName(e *syntax.Name, value int) {
	switch v := e.Variable; {
	case v == nil:
		f.emit(lua.OpSetGlobal, value, 0, 0, f.constant(e.Name))
	case v.Owner != f.source:
		f.emit(lua.OpSetUpvalueCell, value, f.upvalue(v), 0, 0)
	case inCell(v):
		f.emit(lua.OpSetCell, value, f.registers[v], 0, 0)
	default:
		f.move(f.registers[v], value)
	}
}

func (f *function) ifStatement(s *syntax.If) {
	var end label
	for i, branch := range s.Branches {
		if i > 0 {
			f.hook(branch.FirstLine)
		}
		var next label
		f.branch(branch.Condition, false, &next)
		f.block(branch.Body)
		if i < len(s.Branches)-1 || len(s.Else) > 0 {
			f.skipTo(&end)
		}
		f.bind(next)
	}
	f.block(s.Else)
	f.bind(end)
}

func (f *function) whileLoop(s *syntax.While) {
	var end label
	start, outer := f.pc(), len(f.locals)
	f.branch(s.Condition, false, &end)
	f.loopBody(s, s.Body, &end)
	f.endScope(outer)
	f.loop(lua.OpLoop, 0, 0, start)
	f.bind(end)
}

func (f *function) repeatLoop(s *syntax.Repeat) {
	var end label
	start, outer := f.pc(), len(f.locals)
	f.loopBody(s, s.Body, &end)
	f.branch(s.Condition, true, &end)
	f.endScope(outer)
	f.loop(lua.OpLoop, 0, 0, start)
	f.bind(end)
}

func (f *function) numericFor(s *syntax.NumericFor) {
	base := f.push(s.Start)
	f.push(s.Limit)
	f.push(s.Step)
	for _, name := range [...]string{"(for index)", "(for limit)", "(for step)"} {
		f.declareName(name)
	}
	var next, end label
	f.line = s.Line
	f.jump(lua.OpForPrepare, base, 0, false, &next)
	body := f.pc()
	f.reserve(1)
	f.declare(s.Variable)
	f.loopBody(s, s.Body, &end)
	f.bind(next)
	f.line = s.FirstLine()
	f.loop(lua.OpForLoop, base, 0, body)
	f.endScope(base)
	f.bind(end)
}

func (f *function) genericFor(s *syntax.GenericFor) {
	base := f.pushExactly(s.Values, 3)
	for _, name := range [...]string{"(for generator)", "(for state)", "(for control)"} {
		f.declareName(name)
	}
	var next, end label
	f.skipTo(&next)
	body := f.pc()
	f.free = f.reserve(3) // The call of the iterator needs three registers.
	f.reserve(len(s.Variables))
	f.declare(s.Variables...)
	f.loopBody(s, s.Body, &end)
	f.bind(next)
	f.line = s.Line
	f.loop(lua.OpIterate, base, len(s.Variables), body)
	f.endScope(base)
	f.bind(end)
}

func (f *function) returnStatement(s *syntax.Return) {
	first, count := f.free, lua.Many
	if len(s.Values) != 1 {
		count = f.pushAll(s.Values)
	} else if call, ok := s.Values[0].(*syntax.Call); ok {
		f.call(call, lua.OpTailCall, lua.Many)
	} else if syntax.IsOpen(s.Values[0]) {
		f.pushAll(s.Values)
	} else {
		first, count = f.register(s.Values[0]), 1
	}
	f.emit(lua.OpReturn, first, count+1, 0, 0)
}
