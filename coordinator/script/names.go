package script

import (
	"strings"

	"github.com/yuin/gopher-lua/ast"
)

// varNames maps a line and a kind of operation to the source name of the operand, for use in error messages. The name
// is "" if the line has several candidates.
type varNames map[nameKey]string

type nameKey struct {
	line int
	kind byte // 'i' index, 'c' call, 'a' arithmetic, 'l' length, 'k' concatenation
	key  string
}

func (v varNames) add(line int, kind byte, key, text string) {
	k := nameKey{line, kind, key}
	if old, ok := v[k]; ok && old != text {
		text = ""
	}
	v[k] = text
}

// describe names a variable as Lua's error messages do.
func (a *analysis) describe(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		switch {
		case a.uses[e] == nil:
			return "global '" + e.Value + "'"
		case a.upvalueUses[e]:
			return "upvalue '" + e.Value + "'"
		default:
			return "local '" + e.Value + "'"
		}
	case *ast.AttrGetExpr:
		if s, ok := e.Key.(*ast.StringExpr); ok {
			return "field '" + s.Value + "'"
		}
		return "field '?'"
	}
	return ""
}

// keyText returns a key as it appears in gopher-lua's error messages.
func keyText(e ast.Expr) string {
	switch k := e.(type) {
	case *ast.StringExpr:
		return k.Value
	case *ast.NumberExpr:
		return strings.TrimSpace(k.Value)
	}
	return "?"
}

// nameCall records the name of the function that a call invokes.
func (a *analysis) nameCall(e *ast.FuncCallExpr) {
	if e.Func != nil {
		a.varNames.add(e.Line(), 'c', "", a.describe(e.Func))
		return
	}
	a.varNames.add(e.Line(), 'c', "", "method '"+e.Method+"'")
	a.varNames.add(e.Line(), 'i', e.Method, a.describe(e.Receiver))
}

// size estimates the bytes that the map occupies.
func (v varNames) size() int {
	const table, slot = 384, 96
	n := table
	for k, text := range v {
		n += slot + len(k.key) + len(text)
	}
	return n
}
