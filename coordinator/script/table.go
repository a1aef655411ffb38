package script

import (
	"reflect"
	"sync"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua's tables never release the slots of deleted elements, and its API does not reveal them. The memory limit
// has to count those slots, so this file reads the unexported fields that hold them.
var (
	arrayOffset     = fieldOffset[lua.LTable, []lua.LValue]("array")
	positionsOffset = fieldOffset[lua.LTable, map[lua.LValue]int]("k2i")
)

// maxArraySlots limits a table's array part: integer keys of this value or more are stored in the hash part. gopher-lua
// allocates a slot for every index below the largest one in the array. With its default of 2^26, one large key, such as
// a user ID, could exceed the memory limit.
//
// At this size, a sparse array fits within DefaultMemoryLimit, but a full array does not (see minElementValue). A
// sequence can therefore never continue into the hash part, so the length operator need not look there.
const maxArraySlots = 1 << 23

// configureTables sets gopher-lua's global array size limit to maxArraySlots.
var configureTables = sync.OnceFunc(func() { lua.MaxArrayIndex = maxArraySlots })

// fieldOffset returns the offset of a field of type F in the struct S. It panics if there is no such field.
func fieldOffset[S, F any](name string) uintptr {
	field, ok := reflect.TypeFor[S]().FieldByName(name)
	if !ok || field.Type != reflect.TypeFor[F]() {
		panic("script: this version of gopher-lua has no field " + name)
	}
	return field.Offset
}

// arrayOf returns a table's array part, which holds its positive integer keys.
func arrayOf(t *lua.LTable) *[]lua.LValue {
	return (*[]lua.LValue)(unsafe.Add(unsafe.Pointer(t), arrayOffset))
}

// hashKeysOf returns every key that has ever been in a table's hash part, including deleted keys.
func hashKeysOf(t *lua.LTable) map[lua.LValue]int {
	return *(*map[lua.LValue]int)(unsafe.Add(unsafe.Pointer(t), positionsOffset))
}

// slotsOf returns the number of slots that a traversal of a table visits.
func slotsOf(t *lua.LTable) int { return len(*arrayOf(t)) + len(hashKeysOf(t)) }

// stackSlots returns the capacity of a thread's stack.
func stackSlots(L *lua.LState) int {
	return reflect.ValueOf(L).Elem().FieldByIndex(stackField).Cap()
}

// stackField is the path from a thread to the slice that holds its stack.
var stackField = func() []int {
	registry, _ := reflect.TypeFor[lua.LState]().FieldByName("reg")
	array, _ := registry.Type.Elem().FieldByName("array")
	return []int{registry.Index[0], array.Index[0]}
}()

// arrayIndex returns k as an index if a table keeps that key in its array, and 0 otherwise.
func arrayIndex(k lua.LValue) int {
	if n, ok := k.(lua.LNumber); ok && n >= 1 && n < maxArraySlots && n == lua.LNumber(int(n)) {
		return int(n)
	}
	return 0
}

// trimArray removes empty slots from the end of a table's array, but keeps at least n slots. The length operator
// scans these slots, so emptying a table from its end would otherwise take quadratic time.
func trimArray(t *lua.LTable, n int) {
	array := arrayOf(t)
	for last := len(*array) - 1; last >= n && (*array)[last] == lua.LNil; last-- {
		*array = (*array)[:last]
	}
}

// nextEntry wraps LTable.Next so that it still works if the array has shrunk since k was returned.
func nextEntry(t *lua.LTable, k lua.LValue) (key, value lua.LValue) {
	if size := len(*arrayOf(t)); arrayIndex(k) > size {
		if k = lua.LNil; size > 0 {
			k = lua.LNumber(size)
		}
	}
	return t.Next(k)
}
