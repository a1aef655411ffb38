package script

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// directNames lists frequently used globals and library functions. No script can change them, so rewritten code
// accesses them as upvalues. Going through the read-only proxies would take two table lookups for a global and four for
// a library function.
var directNames = [...]string{
	"KEYS", "ARGV", nameCall, "redis.pcall", "redis.error_reply", "redis.status_reply", "redis.sha1hex",
	"ipairs", "next", "pairs", "pcall", "select", "tonumber", "tostring", "type", "unpack",
	"cjson.decode", "cjson.encode", "cmsgpack.pack", "cmsgpack.unpack",
	"math.abs", "math.ceil", "math.floor", "math.max", "math.min", "math.random",
	"string.byte", "string.find", "string.format", "string.gmatch", "string.gsub", "string.len",
	"string.lower", "string.match", "string.rep", "string.sub", "string.upper",
	"table.concat", "table.getn", "table.insert", "table.remove", "table.sort",
}

const nameCall = "redis.call"

// singleResult lists entries of directNames that always return exactly one value. They were chosen because they are
// often called at the end of a table constructor.
var singleResult = []string{nameCall, "redis.pcall", "tonumber", "tostring", "math.floor", "math.ceil", "cjson.encode"}

// returnsOneValue reports whether the rewritten expression e calls a function in singleResult.
func returnsOneValue(e ast.Expr) bool {
	if c, ok := e.(*ast.FuncCallExpr); ok {
		id, ok := c.Func.(*ast.IdentExpr)
		return ok && id.Value[:1] == hidden && slices.Contains(singleResult, id.Value[1:])
	}
	return false
}

// direct returns the upvalue that replaces e if e is one of directNames, and e otherwise. It also replaces a local
// variable that is only an alias, as in "local call = redis.call".
func (w *rewriter) direct(e ast.Expr) ast.Expr {
	name := w.directName(e)
	if id, ok := e.(*ast.IdentExpr); ok && w.uses[id] != nil && !w.uses[id].assigned {
		name = w.uses[id].alias
	}
	if name == "" {
		return e
	}
	return ident(hidden+name, e.Line())
}

// directName returns the entry of directNames that an expression refers to, or "" if there is none.
func (a *analysis) directName(e ast.Expr) string {
	name := ""
	switch e := e.(type) {
	case *ast.IdentExpr:
		if a.uses[e] == nil {
			name = e.Value
		}
	case *ast.AttrGetExpr:
		object, ok1 := e.Object.(*ast.IdentExpr)
		key, ok2 := e.Key.(*ast.StringExpr)
		if ok1 && ok2 && a.uses[object] == nil {
			name = object.Value + "." + key.Value
		}
	}
	if a.kind == anyChunk || a.kind == libraryChunk && slices.Contains(scriptsOnly, name) ||
		!slices.Contains(directNames[:], name) {
		return ""
	}
	return name
}

// replaceCall makes the rewritten expression e call helper instead of redis.call. It does nothing if e is any other
// expression.
func replaceCall(e ast.Expr, helper string) {
	c, ok := e.(*ast.FuncCallExpr)
	if !ok {
		return
	}
	if id, ok := c.Func.(*ast.IdentExpr); ok && id.Value == hidden+nameCall {
		c.Func = ident(helper, c.Line())
	}
}
