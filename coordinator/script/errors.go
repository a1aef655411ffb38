package script

import (
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// position is the source and line at which an error was raised. The source has the format that Lua's debug library
// uses, such as "@user_script". known is false if no function was running.
type position struct {
	source string
	line   int
	known  bool
}

// positionAt returns the position of the function at a stack level, where 0 is the running function.
func positionAt(L *lua.LState, level int) (position, bool) {
	dbg, ok := L.GetStack(level)
	if !ok {
		return position{}, false
	}
	fn, err := L.GetInfo("fSl", dbg, lua.LNil)
	if err != nil {
		return position{}, false
	}
	if f, ok := fn.(*lua.LFunction); ok && f.IsG {
		return position{source: "=[C]", line: -1, known: true}, true
	}
	return position{source: "@" + dbg.Source, line: dbg.CurrentLine, known: true}, true
}

// prefix returns the "chunk:line: " prefix of an error message.
func (p position) prefix() string {
	if !p.known || p.line <= 0 {
		return ""
	}
	return strings.TrimPrefix(p.source, "@") + ":" + strconv.Itoa(p.line) + ": "
}

// fail raises a Lua error with the given message. If level is 1, the message is prefixed with the position of the
// running function's caller. If level is 0, it has no prefix.
func (m *vm) fail(L *lua.LState, level int, message string) {
	if level > 0 {
		if p, ok := positionAt(L, level); ok {
			if len(message) > bigString && m.stopReason == nil {
				m.reserve(L, len(message))
			}
			message = p.prefix() + message
		}
	}
	m.raise(L, lua.LString(message))
}

// raise raises any value as an error.
func (m *vm) raise(L *lua.LState, v lua.LValue) {
	m.libraryError = true
	m.errorPos = m.origin(L)
	L.Error(v, 0)
}

// origin returns the position that Redis would report for an error raised now. This is the running function's position,
// or its caller's position if the running function is implemented in Go.
func (m *vm) origin(L *lua.LState) position {
	p, ok := positionAt(L, 0)
	if ok && p.line < 0 {
		p, _ = positionAt(L, 1)
	}
	return p
}

// argError raises an error about argument n of the running function.
func (m *vm) argError(L *lua.LState, n int, message string) {
	name := "?"
	if dbg, ok := L.GetStack(0); ok {
		if _, err := L.GetInfo("n", dbg, lua.LNil); err == nil && !strings.HasPrefix(dbg.Name, "(") {
			name = strings.TrimPrefix(dbg.Name, hidden)
			name = name[strings.LastIndexByte(name, '.')+1:]
			name = name[strings.LastIndexByte(name, ':')+1:]
		}
	}
	m.fail(L, 1, "bad argument #"+strconv.Itoa(n)+" to '"+name+"' ("+message+")")
}

func (m *vm) typeError(L *lua.LState, n int, want string) {
	m.argError(L, n, want+" expected, got "+typeNameAt(L, n))
}

func typeNameAt(L *lua.LState, n int) string {
	if n > L.GetTop() {
		return "no value"
	}
	return L.Get(n).Type().String()
}

// translate converts an error message from gopher-lua to the wording of Lua 5.1.
func (m *vm) translate(text string) string {
	prefix, message := "", text
	line := 0
	if i := strings.Index(text, ": "); i >= 0 {
		if j := strings.LastIndexByte(text[:i], ':'); j >= 0 {
			if n, err := strconv.Atoi(text[j+1 : i]); err == nil {
				prefix, message, line = text[:i+2], text[i+2:], n
			}
		}
	}
	names := m.names
	if !strings.HasPrefix(prefix, m.chunk+":") {
		names = nil
	}
	kind := m.culprit
	m.culprit = ""
	return prefix + toLuaMessage(message, names, line, kind)
}

// toLuaMessage converts a gopher-lua message, without its position prefix, to the wording of Lua 5.1. kind is the type
// of the offending value, and is used if the message does not name the type.
func toLuaMessage(message string, names varNames, line int, kind string) string {
	if rest, ok := strings.CutPrefix(message, "attempt to index a non-table object("); ok {
		typeName, key, _ := strings.Cut(rest, ") with key '")
		key = strings.TrimSuffix(key, "'")
		name, known := names[nameKey{line, 'i', key}]
		if !known {
			name = names[nameKey{line, 'i', "?"}]
		}
		return "attempt to index " + describeValue(name, typeName)
	}
	if rest, ok := strings.CutPrefix(message, "cannot perform "); ok {
		_, kinds, _ := strings.Cut(rest, " operation between ")
		left, right, _ := strings.Cut(kinds, " and ")
		if left == "number" {
			return "attempt to perform arithmetic on " + describeValue(names[nameKey{line, 'a', "right"}], right)
		}
		return "attempt to perform arithmetic on " + describeValue(names[nameKey{line, 'a', "left"}], left)
	}
	if rest, ok := strings.CutPrefix(message, "attempt to compare "); ok {
		if left, right, _ := strings.Cut(rest, " with "); left == right {
			return "attempt to compare two " + left + " values"
		}
		return message
	}
	if translated, ok := fixedMessages[message]; ok {
		return translated
	}
	if kind == "" {
		kind = "nil"
	}
	switch message {
	case "attempt to call a non-function object":
		return "attempt to call " + describeValue(names[nameKey{line, 'c', ""}], kind)
	case "__len undefined":
		return "attempt to get length of " + describeValue(names[nameKey{line, 'l', ""}], kind)
	case "__unm undefined":
		return "attempt to perform arithmetic on " + describeValue(names[nameKey{line, 'a', "minus"}], kind)
	}
	return message
}

// culpritKind returns the type of the local variable that caused an error on the running function's current line. It
// returns "" if the variable cannot be identified unambiguously.
func (m *vm) culpritKind(L *lua.LState) string {
	p, ok := positionAt(L, 0)
	if !ok || p.source != "@"+m.chunk {
		return ""
	}
	dbg, _ := L.GetStack(0)
	for _, key := range [...]nameKey{{p.line, 'c', ""}, {p.line, 'l', ""}, {p.line, 'a', "minus"}} {
		name, isLocal := strings.CutPrefix(m.names[key], "local '")
		if !isLocal {
			continue
		}
		for i := 1; ; i++ {
			found, v := local(L, dbg, i)
			if found == "" || found == "(*temporary)" {
				break
			}
			if found+"'" == name && v != nil {
				return v.Type().String()
			}
		}
	}
	return ""
}

var fixedMessages = map[string]string{
	"for statement init must be a number":  "'for' initial value must be a number",
	"for statement limit must be a number": "'for' limit must be a number",
	"for statement step must be a number":  "'for' step must be a number",
	"too many recursions in gettable":      "loop in gettable",
	"too many recursions in settable":      "loop in settable",
	"registry overflow":                    "stack overflow",
}

// describeValue describes a value for an error message, as in "local 'x' (a nil value)".
func describeValue(name, kind string) string {
	if name == "" {
		return "a " + kind + " value"
	}
	return name + " (a " + kind + " value)"
}
