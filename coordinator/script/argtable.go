package script

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// retainedArgs is the capacity that KEYS and ARGV keep between runs. Most scripts have fewer keys and arguments.
const retainedArgs = 8

// argTable backs the KEYS or ARGV table. An interpreter reuses the table, and the memory of its first retainedArgs
// values, in every run. This is safe because a script cannot keep a value after its run ends. The table is rebuilt in
// place between runs, which undoes any changes that a script made to it.
type argTable struct {
	table  lua.LTable
	blank  lua.LTable // the empty table, with its preallocated capacity
	texts  [retainedArgs]lua.LString
	values [retainedArgs]lua.LValue // texts as Lua values, which avoids allocating on each conversion
}

func newArgTable(L *lua.LState) *argTable {
	t := &argTable{blank: *L.CreateTable(retainedArgs, 0)}
	t.table = t.blank
	for i := range t.texts {
		t.values[i] = valueAt(&t.texts[i])
	}
	return t
}

// valueAt returns a Lua value that aliases *s instead of copying it.
func valueAt(s *lua.LString) lua.LValue {
	v := lua.LValue(*s)
	parts := (*[2]unsafe.Pointer)(unsafe.Pointer(&v)) // An interface value is a type word followed by a data pointer.
	parts[1] = unsafe.Pointer(s)
	return v
}

// fill fills the empty table with items. Its strings alias the memory of the items.
func (t *argTable) fill(L *lua.LState, items [][]byte) {
	if len(items) > retainedArgs {
		t.table = *L.CreateTable(len(items), 0)
	}
	for i, b := range items {
		if i < retainedArgs {
			t.texts[i] = lua.LString(textOf(b))
			t.table.RawSetInt(i+1, t.values[i])
			continue
		}
		t.table.RawSetInt(i+1, lua.LString(textOf(b)))
	}
}

// clear empties the table and drops all references from its retained capacity. filled is the number of items that were
// passed to fill.
func (t *argTable) clear(filled int) {
	// The table and t.blank share one array. Writing nil through the table wipes that array but also lengthens the
	// table, so the table is reset a second time.
	used := min(max(filled, t.table.MaxN()), retainedArgs)
	t.table = t.blank
	for i := range used {
		t.table.RawSetInt(i+1, lua.LNil)
	}
	t.table = t.blank
	clear(t.texts[:min(filled, retainedArgs)])
}
