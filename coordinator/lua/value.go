package lua

import (
	"math"
	"unsafe"
)

// This is the only file that uses package unsafe, and the only one that reads the fields of a Value. Every conversion
// of a pointer checks the value's tag first, so a mistake elsewhere can cause a panic but cannot expose other memory.

// Value is a Lua value. Its zero value is nil. Use State.Equal to compare values, because == compares representations.
//
// A value is a pointer and 64 bits, so that numbers and strings need no allocation of their own:
//
//	             ptr                bits
//	nil          nil                0
//	number       &sentinels.number  the IEEE 754 representation
//	string       the first byte     hash<<32 | length<<1 | 1, where a hash of 0 means that it is not known yet
//	other types  the object         an even tag
//
// Strings are not interned, so equal strings may have different pointers.
type Value struct {
	ptr  unsafe.Pointer
	bits uint64
}

// sentinels provides distinct addresses for the values that have no object.
var sentinels struct{ number, isFalse, isTrue, null, emptyString byte }

// The tags of the values that are neither numbers nor strings.
const (
	tagBoolean = 2 * (iota + 1)
	tagNull
	tagTable
	tagFunction
	tagCoroutine
	tagCell
)

// maxStringLength is the greatest length that a Value can hold.
const maxStringLength = 1<<31 - 1

// Type is the type of a value, as the function type reports it.
type Type uint8

// The types of Lua 5.1. The only userdata is Null.
const (
	TypeNil Type = iota
	TypeBoolean
	TypeUserdata
	TypeTable
	TypeFunction
	TypeThread
	typeCell // never visible to scripts
	TypeNumber
	TypeString
)

var typeNames = [...]string{"nil", "boolean", "userdata", "table", "function", "thread", "cell", "number", "string"}

func (t Type) String() string { return typeNames[t] }

// Type returns the type of v.
func (v Value) Type() Type {
	switch {
	case v.IsNumber():
		return TypeNumber
	case v.bits&1 == 1:
		return TypeString
	}
	return Type(v.bits / 2)
}

// Nil is the value nil, and Null is a light userdata that holds the null pointer.
var (
	Nil  Value
	Null = Value{unsafe.Pointer(&sentinels.null), tagNull}
)

// IsNil reports whether v is nil.
func (v Value) IsNil() bool { return v.ptr == nil }

// Bool returns b as a value.
func Bool(b bool) Value {
	if b {
		return Value{unsafe.Pointer(&sentinels.isTrue), tagBoolean}
	}
	return Value{unsafe.Pointer(&sentinels.isFalse), tagBoolean}
}

// Truthy reports whether v is neither nil nor false.
func (v Value) Truthy() bool { return v.ptr != nil && v.ptr != unsafe.Pointer(&sentinels.isFalse) }

// Number returns f as a value.
func Number(f float64) Value { return Value{unsafe.Pointer(&sentinels.number), math.Float64bits(f)} }

// Int returns n as a value.
func Int(n int) Value { return Number(float64(n)) }

// IsNumber reports whether v is a number.
func (v Value) IsNumber() bool { return v.ptr == unsafe.Pointer(&sentinels.number) }

// Number returns the number in v. The result is meaningless unless v is a number.
func (v Value) Number() float64 { return math.Float64frombits(v.bits) }

// String returns a value that shares the memory of s, and charges nothing. It is meant for constants. Use
// Heap.NewString for a part of a longer string, because the memory limit would not notice that the rest stays alive.
func String(s string) Value {
	if uint(len(s)-1) >= maxStringLength {
		if s != "" {
			panic(Halt{ErrMemory})
		}
		return Value{unsafe.Pointer(&sentinels.emptyString), 1}
	}
	return Value{unsafe.Pointer(unsafe.StringData(s)), uint64(len(s))<<1 | 1}
}

// Borrow is like String for bytes, which must not change while the value is in use.
func Borrow(b []byte) Value { return String(unsafe.String(unsafe.SliceData(b), len(b))) }

// IsString reports whether v is a string.
func (v Value) IsString() bool { return v.bits&1 == 1 && !v.IsNumber() }

// Text returns the string in v, or "" if v is not a string.
func (v Value) Text() string {
	if !v.IsString() {
		return ""
	}
	return unsafe.String((*byte)(v.ptr), uint32(v.bits)>>1)
}

// Bytes is like Text. The result must not be modified.
func (v Value) Bytes() []byte {
	s := v.Text()
	return unsafe.Slice(unsafe.StringData(s), len(s))
}

// hash returns the hash that the string v has cached, or 0 if it has none.
func (v Value) hash() uint32 { return uint32(v.bits >> 32) }

// withHash returns the string v with a cached hash.
func (v Value) withHash(hash uint32) Value {
	return Value{v.ptr, v.bits&math.MaxUint32 | uint64(hash)<<32}
}

// resembles reports whether two strings have the same length and the same cached hash.
func (v Value) resembles(w Value) bool { return v.bits == w.bits }

// address returns the location of a string's bytes.
func (v Value) address() uintptr { return uintptr(v.ptr) }

// object returns the pointer in v if v has the given tag, and nil otherwise.
func (v Value) object(tag uint64) unsafe.Pointer {
	if v.bits != tag || v.IsNumber() {
		return nil
	}
	return v.ptr
}

// Table returns the table in v, or nil if v is not a table.
func (v Value) Table() *Table { return (*Table)(v.object(tagTable)) }

// Function returns the function in v, or nil if v is not a function.
func (v Value) Function() *Function { return (*Function)(v.object(tagFunction)) }

// Coroutine returns the coroutine in v, or nil if v is not a coroutine.
func (v Value) Coroutine() *Coroutine { return (*Coroutine)(v.object(tagCoroutine)) }

func (v Value) cell() *cell { return (*cell)(v.object(tagCell)) }

// Value returns t as a value. t must not be nil.
func (t *Table) Value() Value { return Value{unsafe.Pointer(t), tagTable} }

// Value returns f as a value. f must not be nil.
func (f *Function) Value() Value { return Value{unsafe.Pointer(f), tagFunction} }

// Value returns c as a value. c must not be nil.
func (c *Coroutine) Value() Value { return Value{unsafe.Pointer(c), tagCoroutine} }

func (c *cell) toValue() Value { return Value{unsafe.Pointer(c), tagCell} }
