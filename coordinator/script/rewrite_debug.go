package script

import (
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// maxShownLocals limits the locals that the debugger can see to the most recently declared ones. Passing a local to the
// debugger takes two extra registers, and a function has only 250.
const maxShownLocals = 32

// variable is a local variable along with its name.
type variable struct {
	name string
	*binding
}

// locals returns the variables of the current function that are in scope.
func (s *scopes) locals() (visible []variable) {
	for i := len(s.names) - 1; i >= 0 && s.bindings[i].fn == s.fn && len(visible) < maxShownLocals; i-- {
		if !slices.ContainsFunc(visible, func(v variable) bool { return v.name == s.names[i] }) {
			visible = append(visible, variable{s.names[i], s.bindings[i]})
		}
	}
	slices.Reverse(visible)
	return visible
}

// debugHook returns the call that reports a statement on the given line to the debugger. Its arguments are the call's
// sequence number in the chunk, and the names and values of the locals. It returns nil unless the chunk is being
// debugged.
func (w *rewriter) debugHook(line int, locals []variable) []ast.Stmt {
	if w.kind != debugChunk {
		return nil
	}
	w.debugHooks++
	args := []ast.Expr{&ast.NumberExpr{Value: strconv.Itoa(w.debugHooks)}}
	for _, v := range locals {
		var value ast.Expr = ident(v.name, line)
		if v.boxed() {
			value = cell(ident(v.name, line))
		}
		args = append(args, &ast.StringExpr{Value: v.name}, value)
	}
	s := &ast.FuncCallStmt{Expr: call(helperDebugHook, line, args...)}
	s.SetLine(line)
	s.SetLastLine(line)
	return []ast.Stmt{s}
}

// loop rewrites the body of a loop. The debugger stops at the loop's own line before each iteration, even if the body
// is empty.
func (w *rewriter) loop(s ast.Stmt, body []ast.Stmt) []ast.Stmt {
	var locals []variable
	if len(body) > 0 {
		locals = w.visible[body[0]]
	}
	return append(w.debugHook(s.Line(), locals), w.stmts(body)...)
}
