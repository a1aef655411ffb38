package script

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
)

// Lua shows a table, function or coroutine by its memory address. A real address would differ between nodes and between
// the interpreters of one node, so objects are numbered instead. Built-in objects have fixed numbers, and the others
// are numbered in the order in which a script first shows them.

const (
	// The first addresses of built-in and of other objects, and the distance between addresses. The values only make
	// the text resemble that of a 64-bit Redis server.
	builtinAddressBase = 0x550000000000
	objectAddressBase  = 0x560000000000
	addressStride      = 0x40
)

// addressTable holds the addresses of objects. It keeps them alive, so they count toward the memory limit.
type addressTable map[lua.LValue]uint64

func (t addressTable) add(v lua.LValue, base uint64) uint64 {
	address := base + addressStride*uint64(len(t))
	t[v] = address
	return address
}

// addressOf returns the address of an object, in the format of glibc's printf.
func (m *vm) addressOf(v lua.LValue) string {
	if v == m.null { // In Redis, cjson.null is a light userdata that holds the null pointer.
		return "(nil)"
	}
	address, ok := m.builtins[v]
	if !ok {
		address, ok = m.addresses[v]
	}
	if !ok {
		if m.addresses == nil {
			m.addresses = addressTable{}
		}
		address = m.addresses.add(v, objectAddressBase)
	}
	return fmt.Sprintf("%#x", address)
}

// numberBuiltins assigns addresses to v and to the tables and functions that it contains.
func (m *vm) numberBuiltins(v lua.LValue) {
	if _, seen := m.builtins[v]; seen {
		return
	}
	switch v := v.(type) {
	case *lua.LFunction:
		m.builtins.add(v, builtinAddressBase)
	case *lua.LTable:
		m.builtins.add(v, builtinAddressBase)
		t := m.unwrap(v)
		for key, field := t.Next(lua.LNil); key != lua.LNil; key, field = t.Next(key) {
			m.numberBuiltins(field)
		}
	}
}
