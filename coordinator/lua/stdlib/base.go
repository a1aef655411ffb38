package stdlib

import (
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

var (
	eventMetatable = lua.Constant("__metatable")
	eventToString  = lua.Constant("__tostring")
)

func openBase(s *lua.State, opts Options) {
	s.Register(s.Globals, lua.Functions{
		"assert":         assert,
		"collectgarbage": collectgarbage,
		"error":          raise,
		"gcinfo":         func(s *lua.State) int { return s.Return(lua.Int((s.Borrowed + s.Used()) / 1024)) },
		"getmetatable":   getmetatable,
		"load":           opts.load,
		"loadstring":     opts.loadstring,
		"pcall":          Pcall,
		"rawequal":       rawequal,
		"rawget":         func(s *lua.State) int { return s.Return(s.Get(s.CheckTable(1), s.CheckAny(2))) },
		"rawset":         rawset,
		"select":         selectArguments,
		"setmetatable":   setmetatable,
		"tonumber":       tonumber,
		"tostring":       func(s *lua.State) int { return s.Return(ToString(s, s.CheckAny(1))) },
		"type":           func(s *lua.State) int { return s.Return(lua.String(s.CheckAny(1).Type().String())) },
		"unpack":         unpack,
		"xpcall":         xpcall,
	})
	s.Define(s.Globals, "next", lua.NewNext())
	s.Define(s.Globals, "pairs", newLoopStarter(s, lua.NewNext(), lua.Nil))
	s.Define(s.Globals, "ipairs", newLoopStarter(s, lua.NewNextElement(), lua.Int(0)))
	s.Define(s.Globals, "_G", s.Globals.Value())
	s.Define(s.Globals, "_VERSION", lua.String("Lua 5.1"))
}

// newLoopStarter returns pairs or ipairs, which give a generic for loop its three values.
func newLoopStarter(s *lua.State, iterator, start lua.Value) lua.Value {
	return s.NewNative(func(s *lua.State) int { return s.Return(iterator, s.CheckTable(1).Value(), start) }, iterator)
}

func assert(s *lua.State) int {
	if !s.CheckAny(1).Truthy() {
		s.Fail(1, cString(s.OptString(2, "assertion failed!")))
	}
	return s.Top()
}

// collectgarbage controls nothing, because Go manages the memory. It returns the default settings of Lua's collector.
func collectgarbage(s *lua.State) int {
	result := lua.Int(0)
	switch option := cString(s.OptString(1, "collect")); option {
	case "collect", "stop", "restart":
	case "setpause", "setstepmul":
		result = lua.Int(200)
	case "step":
		result = lua.Bool(true)
	case "count":
		result = lua.Number(float64(s.Borrowed+s.Used()) / 1024)
	default:
		s.FailArgument(1, "invalid option '"+option+"'")
	}
	s.OptInt(2, 0)
	return s.Return(result)
}

func raise(s *lua.State) int {
	level := s.OptInt(2, 1)
	if text := s.ToString(s.Arg(1)); !text.IsNil() && level > 0 {
		s.Fail(level, text.Text())
	}
	s.Raise(s.Arg(1))
	return 0
}

// Pcall is the function pcall. It returns false and one more value if the call failed.
func Pcall(s *lua.State) int {
	s.CheckAny(1)
	s.Insert(1, lua.Bool(s.TryCall(s.Top()-1, lua.Many, lua.Nil)))
	return s.Top()
}

func xpcall(s *lua.State) int {
	handler := s.CheckAny(2)
	if handler.IsNil() {
		handler = lua.Bool(false) // A handler that is not a function is an error, but only once it is needed.
	}
	s.SetTop(2)
	s.Push(s.Arg(1))
	s.Insert(3, lua.Bool(s.TryCall(0, lua.Many, handler)))
	return s.Top() - 2
}

func getmetatable(s *lua.State) int {
	v := s.CheckAny(1)
	if substitute := s.Metamethod(v, eventMetatable); !substitute.IsNil() || s.Metatable(v) == nil {
		return s.Return(substitute)
	}
	return s.Return(s.Metatable(v).Value())
}

func setmetatable(s *lua.State) int {
	t, meta := s.CheckTable(1), s.Arg(2)
	if s.Top() < 2 || meta.Table() == nil && !meta.IsNil() {
		s.FailArgument(2, "nil or table expected")
	}
	if !s.Metamethod(t.Value(), eventMetatable).IsNil() {
		s.Fail(1, "cannot change a protected metatable")
	}
	s.SetMetatable(t, meta.Table())
	return s.Return(t.Value())
}

func rawequal(s *lua.State) int { return s.Return(lua.Bool(s.RawEqual(s.CheckAny(1), s.CheckAny(2)))) }

func rawset(s *lua.State) int {
	s.Set(s.CheckTable(1), s.CheckAny(2), s.CheckAny(3))
	return s.Return(s.Arg(1))
}

func selectArguments(s *lua.State) int {
	n := s.Top()
	if strings.HasPrefix(s.Arg(1).Text(), "#") {
		return s.Return(lua.Int(n - 1))
	}
	i := min(s.CheckInt(1), n)
	if i < 0 {
		i += n
	}
	if i < 1 {
		s.FailArgument(1, "index out of range")
	}
	return n - i
}

func tonumber(s *lua.State) int {
	base := s.OptInt(2, 10)
	if base == 10 {
		if f, ok := s.ToNumber(s.CheckAny(1)); ok {
			return s.Return(lua.Number(f))
		}
		return s.Return(lua.Nil)
	}
	text := s.CheckString(1)
	if base < 2 || base > 36 {
		s.FailArgument(2, "base out of range")
	}
	s.Work(len(text))
	return s.Return(parseInBase(numeric.Trim(text), base))
}

// parseInBase parses an unsigned integer as C's strtoul does.
func parseInBase(text string, base int) lua.Value {
	digits, negative := strings.CutPrefix(text, "-")
	if !negative {
		digits = strings.TrimPrefix(digits, "+")
	}
	if base == 16 && len(digits) > 2 && digits[0] == '0' && digits[1]|0x20 == 'x' {
		digits = digits[2:]
	}
	if digits == "" || strings.ContainsAny(digits, "_+-") {
		return lua.Nil
	}
	u, err := strconv.ParseUint(digits, base, 64)
	if err != nil && u != math.MaxUint64 {
		return lua.Nil
	}
	if negative && err == nil {
		u = -u
	}
	return lua.Number(float64(u))
}

// ToString returns the result of tostring(v). A metamethod can make that a value of any type.
func ToString(s *lua.State, v lua.Value) lua.Value {
	if method := s.Metamethod(v, eventToString); !method.IsNil() {
		return s.Invoke(method, v)
	}
	switch v.Type() {
	case lua.TypeString, lua.TypeNumber:
		return s.ToString(v)
	case lua.TypeNil:
		return lua.String("nil")
	case lua.TypeBoolean:
		return lua.String(strconv.FormatBool(v.Truthy()))
	}
	return s.NewString(v.Type().String() + ": " + Address(s, v))
}

// Address returns the text that stands for the address of an object. It is derived from the object's identifier, and
// only resembles a pointer as the GNU C library prints it.
func Address(s *lua.State, v lua.Value) string {
	const base, stride = 0x550000000000, 0x40
	if v == lua.Null {
		return "(nil)"
	}
	return "0x" + strconv.FormatUint(base+stride*uint64(s.ID(v)), 16)
}

func unpack(s *lua.State) int {
	t, from := s.CheckTable(1), s.OptInt(2, 1)
	n := s.OptInt(3, s.Len(t)) - from + 1
	if !s.HasRoom(n) {
		s.Fail(1, "too many results to unpack")
	}
	s.Work(max(n, 0))
	for i := range n {
		s.Push(s.GetInt(t, from+i))
	}
	return max(n, 0)
}

func (opts Options) loadstring(s *lua.State) int {
	text := s.CheckString(1)
	return opts.compile(s, text, s.OptString(2, text))
}

func (opts Options) load(s *lua.State) int {
	source, reader := s.OptString(2, "=(load)"), s.CheckFunction(1)
	text, failure := s.NewBuffer(), lua.Nil
	for failure.IsNil() {
		s.Push(reader)
		ok := s.TryCall(0, 1, lua.Nil)
		switch piece := s.Pop(); {
		case !ok:
			text.Finish()
			return s.Return(lua.Nil, piece)
		case piece.IsNil(), piece.IsString() && piece.Text() == "":
			return opts.compile(s, text.Finish().Text(), source)
		case piece.IsString(), piece.IsNumber():
			text.AddValue(piece)
		default:
			failure = s.NewString(s.Where(1) + "reader function must return a string")
		}
	}
	text.Finish()
	return s.Return(lua.Nil, failure)
}

func (opts Options) compile(s *lua.State, text, source string) int {
	chunk, err := opts.Compile(text, cString(source))
	if err != nil {
		return s.Return(lua.Nil, s.NewString(err.Error()))
	}
	return s.Return(s.Load(chunk))
}

// cString returns what a C function sees of a string: the part before its first zero byte.
func cString(text string) string {
	if i := strings.IndexByte(text, 0); i >= 0 {
		return text[:i]
	}
	return text
}
