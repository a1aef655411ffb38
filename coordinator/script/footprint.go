package script

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/lua/syntax"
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

// footprintAnalysis is the state from which a chunk's Footprint is derived.
type footprintAnalysis struct {
	kind   chunkKind
	gaveUp bool
	// contained holds the uses of variables that neither modify the value nor pass it on. An expression adds its
	// operands before they are visited.
	contained map[syntax.Expr]bool
	targets   map[syntax.Expr]bool      // the left-hand sides of assignments
	escapes   map[*syntax.Variable]bool // the variables that have a use that is not contained
	initial   map[*syntax.Variable]syntax.Expr
	calls     []*syntax.Call
	callbacks []syntax.Expr   // the functions that are passed to redis.register_function
	keys      syntax.Variable // stands for the global KEYS
}

// deriveFootprint returns the footprint of a script or a library, or nil if it has none.
func deriveFootprint(main *syntax.Function, kind chunkKind) *Footprint {
	a := &footprintAnalysis{
		kind: kind, contained: map[syntax.Expr]bool{}, targets: map[syntax.Expr]bool{},
		escapes: map[*syntax.Variable]bool{}, initial: map[*syntax.Variable]syntax.Expr{},
	}
	syntax.Inspect(main, a.observe)
	if a.gaveUp || len(a.calls) > maxCallSites {
		return nil
	}
	tables, result := a.keyTables(), &Footprint{}
	for _, call := range a.calls {
		if len(call.Args) == 0 || len(call.Args) > MaxCallArgs {
			return nil
		}
		name, ok := syntax.ConstantOf[string](call.Args[0])
		if !ok {
			return nil
		}
		site := CallSite{Command: []byte(name), Args: len(call.Args)}
		if syntax.IsOpen(call.Args[site.Args-1]) {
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

// observe records what a node contributes to the footprint. It must be called before the nodes below it are visited.
func (a *footprintAnalysis) observe(node any) {
	switch n := node.(type) {
	case *syntax.Name:
		if v := a.variableOf(n); v != nil {
			a.escapes[v] = a.escapes[v] || !a.contained[n]
		} else if !(isRedis(n) && a.contained[n]) && !slices.Contains(harmlessGlobals, n.Name) {
			a.gaveUp = true
		}
	case *syntax.Unary:
		a.contained[n.Operand] = n.Operator == "#"
	case *syntax.Index:
		field, ofRedis := redisField(n)
		mayRunCommands := ofRedis && (field == "" || field == "call" || field == "pcall")
		a.contained[n.Table] = !a.targets[n] && (!mayRunCommands || a.contained[n])
	case *syntax.Call:
		a.observeCall(n)
	case *syntax.Assign:
		for _, target := range n.Targets {
			a.targets[target] = true
		}
	case *syntax.LocalFunction:
		a.initial[n.Variable] = n.Function
	case *syntax.Local:
		for i := range min(len(n.Variables), len(n.Values)) {
			a.initial[n.Variables[i]] = n.Values[i]
		}
	}
}

func (a *footprintAnalysis) observeCall(call *syntax.Call) {
	if call.Method != "" {
		return
	}
	switch field, _ := redisField(call.Callee); field {
	case "call", "pcall":
		a.contained[call.Callee], a.calls = true, append(a.calls, call)
	case "register_function":
		if callback := callbackOf(call.Args); callback != nil {
			a.contained[callback], a.callbacks = true, append(a.callbacks, callback)
		}
	}
}

// variableOf returns the local variable that e names, or a.keys if it names the global KEYS, or nil.
func (a *footprintAnalysis) variableOf(e syntax.Expr) *syntax.Variable {
	name, ok := e.(*syntax.Name)
	switch {
	case !ok:
		return nil
	case name.Variable == nil && name.Name == "KEYS":
		return &a.keys
	}
	return name.Variable
}

// isRedis reports whether e is the global "redis".
func isRedis(e syntax.Expr) bool {
	name, ok := e.(*syntax.Name)
	return ok && name.Variable == nil && (name.Name == "redis" || name.Name == valkeyName)
}

// redisField reports whether e indexes the global "redis", and returns the field if it is a literal.
func redisField(e syntax.Expr) (field string, ofRedis bool) {
	index, ok := e.(*syntax.Index)
	if !ok || !isRedis(index.Table) {
		return "", false
	}
	field, _ = syntax.ConstantOf[string](index.Key)
	return field, true
}

// callbackOf returns the callback among the arguments of redis.register_function, or nil if it finds none.
func callbackOf(args []syntax.Expr) syntax.Expr {
	if len(args) == 2 {
		return args[1]
	}
	if len(args) != 1 {
		return nil
	}
	if named, ok := args[0].(*syntax.Table); ok {
		for _, field := range named.Fields {
			if key, _ := syntax.ConstantOf[string](field.Key); key == "callback" {
				return field.Value
			}
		}
	}
	return nil
}

// keyTables returns the variables that hold the declared keys. In a library, those are the first parameters of the
// functions that only the server calls.
func (a *footprintAnalysis) keyTables() (tables []*syntax.Variable) {
	if a.kind == scriptChunk {
		return []*syntax.Variable{&a.keys}
	}
	for _, callback := range a.callbacks {
		if v := a.variableOf(callback); v != nil && !a.escapes[v] {
			callback = a.initial[v]
		}
		if f, ok := callback.(*syntax.Function); ok && len(f.Parameters) > 0 {
			tables = append(tables, f.Parameters[0])
		}
	}
	return tables
}

// isDeclaredKey reports whether e is an element of one of the tables, or a variable that always holds one.
func (a *footprintAnalysis) isDeclaredKey(e syntax.Expr, tables []*syntax.Variable) bool {
	// A library's closure may outlive the call whose keys it has captured.
	mayBeStale := func(v *syntax.Variable) bool { return v.Captured && a.kind != scriptChunk }
	if v := a.variableOf(e); v != nil {
		if v.Assigned || mayBeStale(v) {
			return false
		}
		e = a.initial[v]
	}
	index, ok := e.(*syntax.Index)
	if !ok {
		return false
	}
	table := a.variableOf(index.Table)
	return slices.Contains(tables, table) && !a.escapes[table] && !mayBeStale(table)
}
