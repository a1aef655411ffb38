package script

import (
	"slices"
	"strconv"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// bytesOf returns the bytes of a string without copying. They must not be modified.
func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// textOf returns b as a string without copying. The bytes must not be modified afterward.
func textOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// reserve checks the limits and charges for a string of n bytes that is about to be built.
func (m *vm) reserve(L *lua.LState, n int) {
	if n > m.engine.opts.StringLimit || n < 0 {
		m.terminate(errMemory)
		m.unwind(L)
	}
	m.charge(L, n+sizeElement)
}

// concat implements the ".." operator for any number of operands.
func (m *vm) concat(L *lua.LState) int {
	n, size := L.GetTop(), 0
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			size += len(v)
		case lua.LNumber:
			size += 16
		default:
			return m.concatMeta(L)
		}
	}
	m.reserve(L, size)
	buf := make([]byte, 0, size)
	for i := 1; i <= n; i++ {
		buf = appendText(buf, L.Get(i))
	}
	L.Push(lua.LString(textOf(buf)))
	return 1
}

// appendText appends a string or a number as text.
func appendText(dst []byte, v lua.LValue) []byte {
	switch v := v.(type) {
	case lua.LString:
		return append(dst, v...)
	case lua.LNumber:
		return appendNumber(dst, float64(v))
	}
	return dst
}

// concatMeta implements concat when a metamethod is needed. It works pairwise from the right.
func (m *vm) concatMeta(L *lua.LState) int {
	acc := L.Get(L.GetTop())
	for i := L.GetTop() - 1; i > 0; i-- {
		left := L.Get(i)
		a, ok1 := toText(left)
		b, ok2 := toText(acc)
		if ok1 && ok2 {
			m.reserve(L, len(a)+len(b))
			acc = lua.LString(a + b)
			continue
		}
		fn := m.metamethod(L, left, "__concat")
		if fn == lua.LNil {
			fn = m.metamethod(L, acc, "__concat")
		}
		if fn == lua.LNil {
			culprit, at := left, i-1
			if ok1 {
				culprit, at = acc, i
			}
			m.failNamed(L, "attempt to concatenate ", 'k', strconv.Itoa(at), culprit)
		}
		acc = m.invoke(L, fn, left, acc)
	}
	L.Push(acc)
	return 1
}

// failNamed raises an error about v. The message includes the name of the variable that holds v, if it is known.
func (m *vm) failNamed(L *lua.LState, message string, kind byte, key string, v lua.LValue) {
	name := ""
	if p, ok := positionAt(L, 1); ok && p.source == "@"+m.chunk {
		name = m.names[nameKey{p.line, kind, key}]
	}
	m.fail(L, 1, message+describeValue(name, v.Type().String()))
}

func (m *vm) metamethod(L *lua.LState, v lua.LValue, event string) lua.LValue {
	var meta lua.LValue = lua.LNil
	switch v := v.(type) {
	case *lua.LTable:
		meta = v.Metatable
	case *lua.LUserData:
		meta = v.Metatable
	}
	if t, ok := meta.(*lua.LTable); ok {
		return t.RawGetString(event)
	}
	return lua.LNil
}

// enterNative counts a call from a library function back into Lua. The caller must decrement m.nativeCalls when the
// call returns. If the call raises an error, the code that catches the error restores the count.
func (m *vm) enterNative(L *lua.LState) {
	if m.nativeCalls >= nativeDepth {
		m.fail(L, 0, "stack overflow")
	}
	m.nativeCalls++
}

// invoke calls fn on behalf of a library function and returns fn's first result.
func (m *vm) invoke(L *lua.LState, fn lua.LValue, args ...lua.LValue) lua.LValue {
	m.enterNative(L)
	L.Push(fn)
	for _, a := range args {
		L.Push(a)
	}
	L.Call(len(args), 1)
	m.nativeCalls--
	v := L.Get(-1)
	L.Pop(1)
	return v
}

// forNumber converts a bound of a numeric for loop to a number.
func (m *vm) forNumber(L *lua.LState) int {
	f, ok := toNumber(L.Get(1))
	if !ok {
		boundName, _ := toText(L.Get(2))
		m.fail(L, 1, "'for' "+boundName+" must be a number")
	}
	L.Push(lua.LNumber(f))
	return 1
}

// chargeAssignment implements helperKey. It charges for the memory that an assignment to t[k] may allocate, and returns
// k.
func (m *vm) chargeAssignment(L *lua.LState) int {
	t, _ := L.Get(1).(*lua.LTable)
	k := L.Get(2)
	if t != nil && t.Metatable != lua.LNil && t.RawGet(k) == lua.LNil {
		if _, redirected := m.metamethod(L, t, "__newindex").(*lua.LTable); redirected {
			t = nil
		}
	}
	m.chargeKey(L, t, k)
	L.SetTop(2)
	return 1
}

// chargeKey charges for the memory that an assignment to key k of t may allocate. t is nil if it is not known.
func (m *vm) chargeKey(L *lua.LState, t *lua.LTable, k lua.LValue) {
	if index := arrayIndex(k); index > 0 {
		if t != nil {
			trimArray(t, index)
			index -= len(*arrayOf(t))
		}
		if index > 0 {
			m.charge(L, index*sizeElement)
		}
		if index > maxSmallIndex && t != nil { // gopher-lua would append the slots one by one.
			*arrayOf(t) = slices.Grow(*arrayOf(t), index)
		}
	} else if t != nil && t.RawGet(k) == lua.LNil {
		m.charge(L, sizeField)
	}
}

// chargeAllocated charges for a newly created table or closure.
func (m *vm) chargeAllocated(L *lua.LState) int {
	switch v := L.Get(1).(type) {
	case *lua.LTable:
		m.charge(L, cap(*arrayOf(v))*sizeElement)
	case *lua.LFunction:
		m.charge(L, len(v.Upvalues)*sizeUpvalue)
	}
	return 0
}

// length implements the # operator.
func (m *vm) length(L *lua.LState) int {
	switch v := L.Get(1).(type) {
	case lua.LString:
		L.Push(m.number(float64(len(v))))
	case *lua.LTable:
		L.Push(m.number(float64(v.Len())))
	default:
		m.failNamed(L, "attempt to get length of ", 'l', "", v)
	}
	return 1
}

var arithmetic = map[string]func(a, b float64) float64{
	"add": func(a, b float64) float64 { return a + b },
	"sub": func(a, b float64) float64 { return a - b },
	"mul": func(a, b float64) float64 { return a * b },
	"div": func(a, b float64) float64 { return a / b },
	"mod": luaMod,
	"pow": luaPow,
}

// operator implements an arithmetic operator for operands of any type. event is its key in the arithmetic map.
func (m *vm) operator(event string) lua.LGFunction {
	op, metaName := arithmetic[event], "__"+event
	return func(L *lua.LState) int {
		left, right := L.Get(1), L.Get(2)
		a, ok1 := toNumber(left)
		b, ok2 := toNumber(right)
		if ok1 && ok2 {
			L.Push(m.number(op(a, b)))
			return 1
		}
		fn := m.metamethod(L, left, metaName)
		if fn == lua.LNil {
			fn = m.metamethod(L, right, metaName)
		}
		switch {
		case fn != lua.LNil:
			L.Push(m.invoke(L, fn, left, right))
		case !ok1:
			m.failNamed(L, "attempt to perform arithmetic on ", 'a', "left", left)
		default:
			m.failNamed(L, "attempt to perform arithmetic on ", 'a', "right", right)
		}
		return 1
	}
}

// numberBlock is how many numbers share one allocation.
const numberBlock = 32

// number converts f to a Lua value. It allocates numbers in blocks as gopher-lua does, but preserves the sign of zero.
func (m *vm) number(f float64) lua.LValue {
	if len(m.numbers) == 0 {
		m.numbers = make([]lua.LNumber, numberBlock)
	}
	slot := &m.numbers[0]
	*slot, m.numbers = lua.LNumber(f), m.numbers[1:]
	v := lua.LValue(lua.LNumber(0))
	// An interface value is a type word followed by a data pointer.
	(*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1] = unsafe.Pointer(slot)
	return v
}

func (m *vm) negateString(L *lua.LState) int {
	f, ok := toNumber(L.Get(1))
	if !ok {
		m.failNamed(L, "attempt to perform arithmetic on ", 'a', "minus", L.Get(1))
	}
	L.Push(lua.LNumber(-f))
	return 1
}
