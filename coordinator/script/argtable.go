package script

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// keptWords is how many elements KEYS and ARGV keep room for between runs: more
// than most scripts have.
const retainedArgs = 8

// words is KEYS or ARGV. The table is one and the same in all runs of an
// interpreter, and so is the memory of its first values, as no script can keep
// them; what a script has done to the table is undone by making it anew in place.
type argTable struct {
	table  lua.LTable
	blank  lua.LTable // the table when empty, with its room
	texts  [retainedArgs]lua.LString
	values [retainedArgs]lua.LValue // texts, without the copies that a conversion makes
}

func newArgTable(L *lua.LState) *argTable {
	w := &argTable{blank: *L.CreateTable(retainedArgs, 0)}
	w.table = w.blank
	for i := range w.texts {
		w.values[i] = valueAt(&w.texts[i])
	}
	return w
}

// valueAt is *s as a value that has no memory of its own.
func valueAt(s *lua.LString) lua.LValue {
	v := lua.LValue(*s)
	parts := (*[2]unsafe.Pointer)(unsafe.Pointer(&v)) // an interface's: type, data
	parts[1] = unsafe.Pointer(s)
	return v
}

// fill makes the empty table one of items. Its strings are the items' own memory.
func (w *argTable) fill(L *lua.LState, items [][]byte) {
	if len(items) > retainedArgs {
		w.table = *L.CreateTable(len(items), 0)
	}
	for i, b := range items {
		if i < retainedArgs {
			w.texts[i] = lua.LString(textOf(b))
			w.table.RawSetInt(i+1, w.values[i])
			continue
		}
		w.table.RawSetInt(i+1, lua.LString(textOf(b)))
	}
}

// clear empties the table, which had as many items at first, and lets go of all
// that was in its room.
func (w *argTable) clear(filled int) {
	used := min(max(filled, w.table.MaxN()), retainedArgs)
	w.table = w.blank
	for i := range used {
		w.table.RawSetInt(i+1, lua.LNil)
	}
	w.table = w.blank
	clear(w.texts[:min(filled, retainedArgs)])
}
