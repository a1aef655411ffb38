package script

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// A script may run any command on any key, whatever keys it declares. Most scripts plainly do not: each of their calls
// names its command with a literal, and takes its keys straight from KEYS. The compiler recognizes such scripts, so
// that the commands that follow one in a pipeline need not wait for it.
//
// The analysis is conservative. It gives up on a chunk that could reach redis.call other than by calling it directly,
// and it does not trust a table of keys that is modified or passed on.

// Footprint lists every place at which a script can run a command. It is immutable.
type Footprint struct{ Calls []CallSite }

// CallSite describes a call of redis.call or redis.pcall. The command's name is argument 0.
type CallSite struct {
	Command []byte
	// Args is the number of arguments that are written out. If Variadic is true, any number of others follow.
	Args     int
	Variadic bool
	// DeclaredKeys has bit i set if argument i is always one of the declared keys, or nil.
	DeclaredKeys uint64
}

// Limits of a Footprint. A script that exceeds one of them has none.
const (
	MaxCallArgs  = 64 // the number of bits in CallSite.DeclaredKeys
	maxCallSites = 64 // keeps it cheap to examine a footprint for each run
)

// Footprint returns the footprint of the script or function that req names, and compiles it if necessary. The footprint
// of a function covers its whole library. The result is nil if the analysis has given up, or if the code is missing,
// invalid, or too long to compile on an event loop.
func (e *Engine) Footprint(req *Request) *Footprint {
	code, err := e.resolve(&Request{Body: req.Body, SHA: req.SHA, Function: req.Function, OnEventLoop: true})
	if err != nil {
		return nil
	}
	return code.footprint
}

// harmlessGlobals lists the globals through which a script can reach neither redis.call nor KEYS.
var harmlessGlobals = []string{
	"ARGV", "assert", "bit", "cjson", "cmsgpack", "error", "ipairs", "math", "next", "pairs", "pcall", "select",
	"string", "struct", "table", "tonumber", "tostring", "type", "unpack", "xpcall",
}

// footprintAnalysis is the state from which analysis derives a chunk's Footprint.
type footprintAnalysis struct {
	gaveUp bool
	// contained holds the uses of variables that neither modify the value nor pass it on. An expression adds its
	// operands before they are visited.
	contained map[ast.Expr]bool
	targets   map[ast.Expr]bool // the left-hand sides of assignments
	calls     []*ast.FuncCallExpr
	callbacks []ast.Expr // the functions that are passed to redis.register_function
	keys      binding    // stands for the global KEYS
}

// observe records what an expression contributes to the footprint. It must be called before the operands are visited.
func (a *analysis) observe(e ast.Expr) {
	f := &a.footprint
	switch e := e.(type) {
	case *ast.IdentExpr:
		switch b := a.innermost[e.Value]; {
		case f.contained[e] && (b != nil || e.Value == "KEYS" || isRedis(e.Value)):
		case b != nil:
			b.escapes = true
		case e.Value == "KEYS":
			f.keys.escapes = true
		case !slices.Contains(harmlessGlobals, e.Value):
			f.gaveUp = true
		}
	case *ast.UnaryLenOpExpr:
		f.contained[e.Expr] = true
	case *ast.AttrGetExpr:
		field, ofRedis := a.redisField(e)
		mayRunCommands := ofRedis && (field == "" || field == "call" || field == "pcall")
		f.contained[e.Object] = !f.targets[e] && (!mayRunCommands || f.contained[e])
	case *ast.FuncCallExpr:
		switch field, _ := a.redisField(e.Func); field {
		case "call", "pcall":
			f.contained[e.Func], f.calls = true, append(f.calls, e)
		case "register_function":
			if callback := callbackOf(e.Args); callback != nil {
				f.contained[callback], f.callbacks = true, append(f.callbacks, callback)
			}
		}
	}
}

func isRedis(global string) bool { return global == "redis" || global == "server" }

// redisField reports whether e indexes the global "redis", and returns the field if it is a literal.
func (a *analysis) redisField(e ast.Expr) (field string, ofRedis bool) {
	get, ok := e.(*ast.AttrGetExpr)
	if !ok {
		return "", false
	}
	if object, ok := get.Object.(*ast.IdentExpr); !ok || !isRedis(object.Value) || a.innermost[object.Value] != nil {
		return "", false
	}
	if key, ok := get.Key.(*ast.StringExpr); ok {
		return key.Value, true
	}
	return "", true
}

// callbackOf returns the callback among the arguments of redis.register_function, or nil if it finds none.
func callbackOf(args []ast.Expr) ast.Expr {
	if len(args) == 2 {
		return args[1]
	}
	if len(args) != 1 {
		return nil
	}
	if named, ok := args[0].(*ast.TableExpr); ok {
		for _, field := range named.Fields {
			if key, ok := field.Key.(*ast.StringExpr); ok && key.Value == "callback" {
				return field.Value
			}
		}
	}
	return nil
}

// deriveFootprint returns the footprint of a chunk whose names have been resolved, or nil if there is none.
func (a *analysis) deriveFootprint() *Footprint {
	if a.footprint.gaveUp || len(a.footprint.calls) > maxCallSites {
		return nil
	}
	tables, result := a.keyTables(), &Footprint{}
	for _, call := range a.footprint.calls {
		if len(call.Args) == 0 || len(call.Args) > MaxCallArgs {
			return nil
		}
		name, ok := call.Args[0].(*ast.StringExpr)
		if !ok {
			return nil
		}
		site := CallSite{Command: []byte(name.Value), Args: len(call.Args)}
		switch call.Args[site.Args-1].(type) {
		case *ast.FuncCallExpr, *ast.Comma3Expr:
			site.Args, site.Variadic = site.Args-1, true
		}
		for i, arg := range call.Args {
			if a.isDeclaredKey(arg, tables) {
				site.DeclaredKeys |= 1 << i
			}
		}
		result.Calls = append(result.Calls, site)
	}
	return result
}

// keyTables returns the variables that hold the declared keys. In a library, those are the first parameters of the
// functions that only the server calls.
func (a *analysis) keyTables() (tables []*binding) {
	if a.kind == scriptChunk {
		return []*binding{&a.footprint.keys}
	}
	for _, callback := range a.footprint.callbacks {
		if b := a.bindingOf(callback); b != nil && !b.escapes {
			callback = b.initial
		}
		if f, ok := callback.(*ast.FunctionExpr); ok && len(f.ParList.Names) > 0 {
			tables = append(tables, a.decls[f][0])
		}
	}
	return tables
}

// isDeclaredKey reports whether e is an element of one of the tables, or a variable that always holds one.
func (a *analysis) isDeclaredKey(e ast.Expr, tables []*binding) bool {
	// A library's closure may outlive the call whose keys it has captured.
	mayBeStale := func(b *binding) bool { return b.captured && a.kind != scriptChunk }
	if b := a.bindingOf(e); b != nil {
		if b.assigned || mayBeStale(b) {
			return false
		}
		e = b.initial
	}
	get, ok := e.(*ast.AttrGetExpr)
	if !ok {
		return false
	}
	table := a.bindingOf(get.Object)
	if global, ok := get.Object.(*ast.IdentExpr); ok && table == nil && global.Value == "KEYS" {
		table = &a.footprint.keys
	}
	return slices.Contains(tables, table) && !table.escapes && !mayBeStale(table)
}
