package lua

import (
	"iter"
	"math"

	"github.com/troupedb/troupe/actors/invariants"
)

// Table is a Lua table.
//
// Scripts depend on the order of pairs and on the result of #, although the language leaves both undefined. A table
// therefore puts every key where Lua 5.1 puts it, with the algorithm of "The Implementation of Lua 5.0" (Ierusalimschy,
// de Figueiredo and Celes, 2005), section 4. These invariants hold:
//
//  1. The keys from 1 to len(array) are in the array, and all others are in the nodes.
//  2. The number of nodes is 0 or a power of two.
//  3. Every key with a value can be reached by following the links from its home node.
//  4. The nodes from index unsearched upward have keys.
//
// Removing an entry leaves its key in place, so that a traversal can continue from it.
type Table struct {
	array []Value
	nodes []node
	meta  *Table
	object
	unsearched int32
	readOnly   bool
	// If embedded is set, the nodes were allocated together with the table. After a resize, abandoned counts them.
	embedded  bool
	abandoned uint8
}

// node is an entry of the hash part. A string key has its hash cached.
type node struct {
	key, value Value
	link       int32 // one more than the index of the next node in the chain, or 0 at its end
}

// The sizes in bytes that Go allocates.
const (
	valueSize = 16
	nodeSize  = 40
	tableSize = 80
)

// NewTable returns a table whose array part has the given size and whose hash part has room for the given number of
// fields. Scripts can observe both sizes.
func (h *Heap) NewTable(elements, fields int) *Table {
	fields = GrownSize(fields)
	h.Allocate(tableSize + elements*valueSize + fields*nodeSize)
	t := allocateTable(fields)
	t.unsearched = int32(fields)
	if elements > 0 {
		t.array = make([]Value, elements)
	}
	return t
}

// tableWith is a table and an array of nodes.
type tableWith[Nodes any] struct {
	table Table
	nodes Nodes
}

// allocateTable returns a table with n nodes. Most records are small, and then take only one allocation.
func allocateTable(n int) *Table {
	switch n {
	case 0:
		return new(Table)
	case 1:
		both := new(tableWith[[1]node])
		return both.table.embed(both.nodes[:])
	case 2:
		both := new(tableWith[[2]node])
		return both.table.embed(both.nodes[:])
	case 4:
		both := new(tableWith[[4]node])
		return both.table.embed(both.nodes[:])
	}
	return &Table{nodes: make([]node, n)}
}

func (t *Table) embed(nodes []node) *Table {
	t.nodes, t.embedded = nodes, true
	return t
}

// size returns the bytes that the table occupies, without its keys and values.
func (t *Table) size() int {
	return tableSize + cap(t.array)*valueSize + (len(t.nodes)+int(t.abandoned))*nodeSize
}

// Metatable returns the table's metatable, or nil if it has none.
func (t *Table) Metatable() *Table { return t.meta }

// MakeReadOnly makes every later attempt to change t or to replace its metatable an error.
func (t *Table) MakeReadOnly() { t.readOnly = true }

// Array returns the slots for the keys from 1 upward, some of which may be nil. The caller may change them unless the
// table is read-only. The slice is valid until a key is added to the table.
func (t *Table) Array() []Value { return t.array }

// arrayIndex returns the index of key in the array, and whether the key belongs there.
func (t *Table) arrayIndex(key Value) (int, bool) {
	i := int(key.Number())
	return i - 1, key.IsNumber() && uint(i-1) < uint(len(t.array)) && float64(i) == key.Number()
}

// home returns the index of the node at which the search for a key starts. A string must have its hash cached.
func (h *Heap) home(t *Table, key Value) int {
	mask := uint32(len(t.nodes) - 1)
	// Numbers are reduced modulo an odd number, because the low bits of most of them are zero.
	switch key.Type() {
	case TypeString:
		return int(key.hash() & mask)
	case TypeNumber:
		if key.Number() == 0 {
			return 0
		}
		bits := math.Float64bits(key.Number())
		return int((uint32(bits) + uint32(bits>>32)) % (mask | 1))
	case TypeBoolean:
		if key.Truthy() {
			return int(1 & mask)
		}
		return 0
	}
	return int(h.ID(key) & mask)
}

// homeNode returns the home node of a string that has its hash cached, or nil if the table has no nodes.
func (t *Table) homeNode(key Value) *node {
	if i := uint(key.hash()) & uint(len(t.nodes)-1); i < uint(len(t.nodes)) {
		return &t.nodes[i]
	}
	return nil
}

// findString returns the index of the node that has a string as its key, or -1. The key must have its hash cached.
// Following a link counts as a step, because a script can choose keys that collide.
func (h *Heap) findString(t *Table, key Value) int {
	if len(t.nodes) == 0 {
		return -1
	}
	for i := int(key.hash()) & (len(t.nodes) - 1); i >= 0; i = int(t.nodes[i].link) - 1 {
		if other := t.nodes[i].key; other.resembles(key) && (other == key || h.RawEqual(other, key)) {
			return i
		}
		h.Work(1)
	}
	return -1
}

// find is like findString for a key of any type.
func (h *Heap) find(t *Table, key Value) int {
	if len(t.nodes) == 0 {
		return -1
	}
	if key.IsString() {
		return h.findString(t, h.hashed(key))
	}
	isZero := key.IsNumber() && key.Number() == 0 // Zero has two representations.
	for i := h.home(t, key); i >= 0; i = int(t.nodes[i].link) - 1 {
		if other := t.nodes[i].key; other == key || isZero && other.IsNumber() && other.Number() == 0 {
			return i
		}
		h.Work(1)
	}
	return -1
}

// Get returns t[key] without consulting metamethods.
func (h *Heap) Get(t *Table, key Value) Value {
	if i, ok := t.arrayIndex(key); ok {
		return t.array[i]
	}
	if i := h.find(t, key); i >= 0 {
		return t.nodes[i].value
	}
	return Nil
}

// GetInt is like Get for an integer key.
func (h *Heap) GetInt(t *Table, key int) Value {
	if uint(key-1) < uint(len(t.array)) {
		return t.array[key-1]
	}
	return h.Get(t, Int(key))
}

// Field is like Get for a key that Constant has returned.
func (h *Heap) Field(t *Table, key Value) Value {
	if i := h.findString(t, key); i >= 0 {
		return t.nodes[i].value
	}
	return Nil
}

// slot returns the location of the value of a key, which must not be nil or NaN. It adds the key if necessary. The
// location is valid until the next key is added.
func (h *Heap) slot(t *Table, key Value) *Value {
	if i, ok := t.arrayIndex(key); ok {
		return &t.array[i]
	}
	if key.IsString() {
		return h.fieldSlot(t, h.hashed(key))
	}
	if i := h.find(t, key); i >= 0 {
		return &t.nodes[i].value
	}
	return h.insert(t, key)
}

// fieldSlot is like slot for a string that has its hash cached.
func (h *Heap) fieldSlot(t *Table, key Value) *Value {
	if i := h.findString(t, key); i >= 0 {
		return &t.nodes[i].value
	}
	return h.insert(t, key)
}

// insert is like slot for a key that t does not have and that is outside its array.
func (h *Heap) insert(t *Table, key Value) *Value {
	if len(t.nodes) > 0 {
		if slot := h.placeInNode(t, key); slot != nil {
			return slot
		}
	}
	h.rehash(t, key)
	if invariants.Enabled {
		h.assertPlacement(t) // lua.md, invariant 1
	}
	if i, ok := t.arrayIndex(key); ok {
		return &t.array[i]
	}
	return h.placeInNode(t, key)
}

// assertPlacement panics unless each key in t's nodes is outside the array and is linked from its home node, as in Lua
// 5.1. It does not call find, because that counts steps.
func (h *Heap) assertPlacement(t *Table) {
	for i, n := range t.nodes {
		if n.value.IsNil() {
			continue
		}
		at := h.home(t, n.key)
		for at >= 0 && at != i {
			at = int(t.nodes[at].link) - 1
		}
		if _, inArray := t.arrayIndex(n.key); inArray || at < 0 {
			panic("lua: a table has a key in the wrong place")
		}
	}
}

// placeInNode inserts a new key into the hash part and returns the location of its value, or nil if that part is full.
func (h *Heap) placeInNode(t *Table, key Value) *Value {
	at := int(key.hash()) & (len(t.nodes) - 1)
	if !key.IsString() {
		at = h.home(t, key)
	}
	if !t.nodes[at].value.IsNil() {
		unused := t.takeUnused()
		if unused < 0 {
			return nil
		}
		at = h.resolveCollision(t, at, unused)
	}
	t.nodes[at].key = key
	return &t.nodes[at].value
}

// takeUnused returns the index of the last node that has never had a key, or -1.
func (t *Table) takeUnused() int {
	for t.unsearched > 0 {
		t.unsearched--
		if t.nodes[t.unsearched].key.IsNil() {
			return int(t.unsearched)
		}
	}
	return -1
}

// resolveCollision links an unused node into the table, and returns the node for a new key whose home is occupied. The
// occupant keeps its node only if that node is its home too.
func (h *Heap) resolveCollision(t *Table, home, unused int) int {
	occupant := &t.nodes[home]
	previous := h.home(t, occupant.key)
	if previous == home {
		t.nodes[unused].link, occupant.link = occupant.link, int32(unused+1)
		return unused
	}
	for int(t.nodes[previous].link) != home+1 {
		previous = int(t.nodes[previous].link) - 1
		h.Work(1)
	}
	t.nodes[previous].link = int32(unused + 1)
	t.nodes[unused], *occupant = *occupant, node{}
	return home
}

// Len returns the result of #t. If the table has holes, that is one of several indexes whose element is followed by
// nil.
func (h *Heap) Len(t *Table) int {
	present, absent := 0, len(t.array)
	if absent > 0 && t.array[absent-1].IsNil() {
		// The search uses a mask instead of a branch, because a processor cannot predict its course.
		for absent-present > 1 {
			middle, mask := int(uint(present+absent)/2), 0
			if t.array[middle-1].IsNil() {
				mask = -1
			}
			present, absent = present&mask|middle&^mask, middle&mask|absent&^mask
		}
		return present
	}
	if len(t.nodes) == 0 {
		return len(t.array)
	}
	return h.lenBeyondArray(t)
}

// lenBeyondArray implements Len for a table whose elements may continue in the hash part.
func (h *Heap) lenBeyondArray(t *Table) int {
	has := func(i int) bool {
		h.Work(1)
		return !h.GetInt(t, i).IsNil()
	}
	present, absent := len(t.array), len(t.array)+1
	for has(absent) {
		if present, absent = absent, 2*absent; absent > math.MaxInt32-2 {
			for present = 0; has(present + 1); {
				present++
			}
			return present
		}
	}
	for absent-present > 1 {
		if middle := (present + absent) / 2; has(middle) {
			present = middle
		} else {
			absent = middle
		}
	}
	return present
}

// A position numbers the slots of a table in the order of traversal: first the array, and then the nodes.

// positionAfter returns the position at which a traversal continues after key, or -1 if t does not have the key.
func (h *Heap) positionAfter(t *Table, key Value) int {
	if key.IsNil() {
		return 0
	}
	if i, ok := t.arrayIndex(key); ok {
		return i + 1
	}
	if i := h.find(t, key); i >= 0 {
		return len(t.array) + i + 1
	}
	return -1
}

// entryFrom returns the first entry at or after a position, and the position after it. The key is nil if there is none.
func (h *Heap) entryFrom(t *Table, position int) (key, value Value, next int) {
	for ; position < len(t.array); position++ {
		if v := t.array[position]; !v.IsNil() {
			return Int(position + 1), v, position + 1
		}
		h.Work(1)
	}
	for i := position - len(t.array); i < len(t.nodes); i++ {
		if n := &t.nodes[i]; !n.value.IsNil() {
			return n.key, n.value, len(t.array) + i + 1
		}
		h.Work(1)
	}
	return Nil, Nil, 0
}

// All returns the entries of t in the order of pairs. No key may be added during the traversal.
func (h *Heap) All(t *Table) iter.Seq2[Value, Value] {
	return func(yield func(key, value Value) bool) {
		for key, value, next := h.entryFrom(t, 0); !key.IsNil() && yield(key, value); {
			h.Work(1)
			key, value, next = h.entryFrom(t, next)
		}
	}
}
