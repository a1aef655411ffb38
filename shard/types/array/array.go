package array

import (
	"math"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/sparse"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// maxIndex is the highest index of an element. The length and the insert index can be one more.
const maxIndex uint64 = math.MaxUint64 - 1

// Array is the value of an array key. Its methods report each change to the keyspace before they make it.
type Array struct {
	keyspace.Link
	ks       *keyspace.Keyspace
	elements sparse.Array
	next     uint64           // the insert index
	scratch  [indexBytes]byte // see encode
}

var _ keyspace.OrderedObject = (*Array)(nil)

// missing stands for every key that does not exist. It is never modified.
var missing = &Array{}

// find returns the key's array, or the sentinel named missing if the key does not exist. If the key holds another type,
// it writes the error.
func find(c *engine.Ctx) (a *Array, ok bool) {
	r, ok := c.FindKind(Kind)
	if r == 0 {
		return missing, ok
	}
	return c.KS.Object(r).(*Array), true
}

// findOrCreate is like find, but creates the key if it does not exist. The caller must then set an element.
func findOrCreate(c *engine.Ctx) (a *Array, ok bool) {
	if a, ok = find(c); ok && a == missing {
		a = &Array{ks: c.KS}
		c.KS.PutObject(&c.Key, 0, a, 0)
	}
	return a, ok
}

// Kind implements keyspace.Object.
func (*Array) Kind() keyspace.Kind { return Kind }

// Encoding implements keyspace.Object.
func (*Array) Encoding() string { return "sliced-array" }

// Len implements keyspace.Object. It counts the parts: the insert index and the elements.
func (a *Array) Len() int { return 1 + a.elements.Count() }

// MemBytes implements keyspace.Object.
func (a *Array) MemBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*a)) + int64(a.elements.MemBytes())
}

// Release implements keyspace.Object. An array has nothing in the arena, so the garbage collector frees all of it.
func (*Array) Release(int) bool { return true }

// charge reports the array's memory usage to its keyspace. Every method that changes the elements calls it last.
func (a *Array) charge() { a.ks.SetHeapBytes(&a.Link, a.MemBytes()) }

// length returns the highest index that has an element, plus one.
func (a *Array) length() uint64 {
	if last, ok := a.elements.Last(); ok {
		return last + 1
	}
	return 0
}

// set sets the elements at consecutive indexes, and returns the number of indexes that were empty.
func (a *Array) set(index uint64, vals ...[]byte) (added int64) {
	for _, val := range vals {
		if a.ks.Observed() {
			a.ks.WillSetPart(a, a.encode(index))
		}
		if a.elements.Set(index, val) {
			added++
		}
		index++
	}
	a.charge()
	return added
}

// delete removes the elements from index lo to index hi, and returns their number.
func (a *Array) delete(lo, hi uint64) int {
	a.willChange(&a.elements, lo, hi)
	defer a.charge()
	return a.elements.Delete(lo, hi)
}

// replace replaces all elements.
func (a *Array) replace(elements sparse.Array) {
	a.willChange(&a.elements, 0, maxIndex)
	a.willChange(&elements, 0, maxIndex)
	a.elements = elements
	a.charge()
}

// willChange reports a change at each index from lo to hi at which elements has a value.
func (a *Array) willChange(elements *sparse.Array, lo, hi uint64) {
	if a.ks.Observed() {
		elements.Each(lo, hi, func(index uint64, _ []byte) bool {
			a.ks.WillSetPart(a, a.encode(index))
			return true
		})
	}
}

func (a *Array) setNext(next uint64) {
	a.ks.WillSetPart(a, nil)
	a.next = next
}
