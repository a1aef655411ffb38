package lua

import (
	"maps"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// FailArgument raises an error about argument n of the running native function.
func (s *State) FailArgument(n int, message string) {
	call, _ := s.CallAt(0)
	if call.Name == "" {
		call.Name = "?"
	}
	if call.IsMethod {
		if n--; n == 0 {
			s.Fail(1, "calling '"+call.Name+"' on bad self ("+message+")")
		}
	}
	s.Fail(1, "bad argument #"+strconv.Itoa(n)+" to '"+call.Name+"' ("+message+")")
}

func (s *State) failType(n int, want Type) {
	got := "no value"
	if n <= s.Top() {
		got = s.Arg(n).Type().String()
	}
	s.FailArgument(n, want.String()+" expected, got "+got)
}

// CheckAny returns argument n. Like the other Check methods, it raises Lua's standard error if the argument is missing
// or has the wrong type.
func (s *State) CheckAny(n int) Value {
	if n > s.Top() {
		s.FailArgument(n, "value expected")
	}
	return s.Arg(n)
}

// CheckTable returns argument n, which must be a table.
func (s *State) CheckTable(n int) *Table {
	t := s.Arg(n).Table()
	if t == nil {
		s.failType(n, TypeTable)
	}
	return t
}

// CheckFunction returns argument n, which must be a function.
func (s *State) CheckFunction(n int) Value {
	if s.Arg(n).Function() == nil {
		s.failType(n, TypeFunction)
	}
	return s.Arg(n)
}

// CheckString returns argument n, which must be a string or a number. It replaces a number with its text.
func (s *State) CheckString(n int) string {
	v := s.Arg(n)
	if !v.IsString() {
		if v = s.ToString(v); v.IsNil() {
			s.failType(n, TypeString)
		}
		s.stack[s.base+n-1] = v
	}
	return v.Text()
}

// CheckNumber returns argument n, which must be a number or a numeric string.
func (s *State) CheckNumber(n int) float64 {
	if v := s.Arg(n); v.IsNumber() {
		return v.Number()
	}
	f, ok := s.ToNumber(s.Arg(n))
	if !ok {
		s.failType(n, TypeNumber)
	}
	return f
}

// CheckLong returns argument n, truncated to an integer of 64 bits.
func (s *State) CheckLong(n int) int { return int(numeric.Truncate(s.CheckNumber(n))) }

// CheckInt returns the low 32 bits of CheckLong, as Lua does for the arguments that it keeps in a C int.
func (s *State) CheckInt(n int) int { return int(int32(s.CheckLong(n))) }

// OptLong is like CheckLong, but returns fallback if the argument is nil or missing.
func (s *State) OptLong(n, fallback int) int {
	if s.Arg(n).IsNil() {
		return fallback
	}
	return s.CheckLong(n)
}

// OptInt is like CheckInt, but returns fallback if the argument is nil or missing.
func (s *State) OptInt(n, fallback int) int { return int(int32(s.OptLong(n, fallback))) }

// OptString is like CheckString, but returns fallback if the argument is nil or missing.
func (s *State) OptString(n int, fallback string) string {
	if s.Arg(n).IsNil() {
		return fallback
	}
	return s.CheckString(n)
}

// Functions maps names to native functions.
type Functions map[string]Native

// Register adds functions to a table. It adds them in the order of their names, because pairs can reveal the order.
func (s *State) Register(t *Table, functions Functions) *Table {
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		s.Define(t, name, s.NewNative(functions[name]))
	}
	return t
}

// NewLibrary returns a table of functions.
func (s *State) NewLibrary(functions Functions) *Table {
	return s.Register(s.NewTable(0, len(functions)), functions)
}
