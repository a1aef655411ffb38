package list

import (
	"unsafe"

	"github.com/troupedb/troupe/shard/data/quicklist"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Long is a list that is too large for its key's record. Methods that take a keyspace report their changes to it.
type Long struct {
	keyspace.Link
	items quicklist.List
}

var _ keyspace.ListObject = (*Long)(nil)

// New returns an empty list. fill is the value of list-max-listpack-size.
func New(fill int) *Long { return &Long{items: *quicklist.New(fill)} }

// Kind implements keyspace.Object.
func (*Long) Kind() keyspace.Kind { return keyspace.List }

// Encoding implements keyspace.Object. Redis keeps a list in one listpack until it outgrows a quicklist node, which is
// larger than a record.
func (l *Long) Encoding() string {
	if l.items.FitsOneNode() {
		return "listpack"
	}
	return "quicklist"
}

// Len implements keyspace.Object.
func (l *Long) Len() int { return l.items.Len() }

// MemBytes implements keyspace.Object.
func (l *Long) MemBytes() int64 {
	return int64(unsafe.Sizeof(*l)-unsafe.Sizeof(l.items)) + int64(l.items.MemBytes())
}

// charge reports the list's length and memory usage to its keyspace. Every method that modifies the list calls it last.
func (l *Long) charge(ks *keyspace.Keyspace) {
	ks.SetHeapBytes(&l.Link, l.MemBytes())
	ks.SetLen(&l.Link, l.Len())
}

// Release implements keyspace.Object. A long list has nothing in the arena, so the garbage collector frees all of it.
func (*Long) Release(int) bool { return true }

// Push pushes vals onto the given end, in order.
func (l *Long) Push(ks *keyspace.Keyspace, side end, vals ...[]byte) {
	for _, v := range vals {
		if side == left {
			ks.WillInsert(l, 0, v)
			l.items.PushFront(v)
		} else {
			ks.WillInsert(l, l.Len(), v)
			l.items.PushBack(v)
		}
	}
	l.charge(ks)
}

// Drop removes n elements from the given end. n must not exceed Len.
func (l *Long) Drop(ks *keyspace.Keyspace, side end, n int) {
	first := 0
	if side == right {
		first = l.Len() - n
	}
	ks.WillRemove(l, first, n)
	switch {
	case n == 1 && side == left:
		l.items.PopFront()
	case n == 1:
		l.items.PopBack()
	default:
		l.items.RemoveRange(first, n)
	}
	l.charge(ks)
}

// Set replaces element i and reports whether it exists. A negative i counts from the end.
func (l *Long) Set(ks *keyspace.Keyspace, i int, val []byte) bool {
	c := l.items.Index(i)
	if !c.Valid() {
		return false
	}
	if i < 0 {
		i += l.Len()
	}
	ks.WillReplace(l, i, val)
	l.items.Replace(c, val)
	l.charge(ks)
	return true
}

// Insert inserts val before or after the first element equal to pivot, and reports whether there is such an element.
func (l *Long) Insert(ks *keyspace.Keyspace, pivot, val []byte, after bool) bool {
	want := newNeedle(pivot)
	c, i := l.items.Front(), 0
	for ; c.Valid() && !want.matches(c.Value()); c.Next() {
		i++
	}
	if !c.Valid() {
		return false
	}
	if after {
		i++
	}
	ks.WillInsert(l, i, val)
	if after {
		l.items.InsertAfter(c, val)
	} else {
		l.items.InsertBefore(c, val)
	}
	l.charge(ks)
	return true
}

// Remove removes up to limit elements equal to val, starting at the given end, and returns the number removed. If limit
// is not positive, it removes all of them.
func (l *Long) Remove(ks *keyspace.Keyspace, val []byte, from end, limit int64) (removed int64) {
	want, i := newNeedle(val), 0
	if from == right {
		i = l.Len() - 1
	}
	for c := l.cursorFrom(from); c.Valid() && (limit <= 0 || removed < limit); {
		match := want.matches(c.Value())
		if match {
			ks.WillRemove(l, i, 1)
			l.delete(&c, from)
			removed++
		} else {
			step(&c, from)
		}
		if from == right {
			i--
		} else if !match {
			i++
		}
	}
	l.charge(ks)
	return removed
}

// delete removes the element at c and moves c to the next element further from origin.
func (l *Long) delete(c *quicklist.Cursor, origin end) {
	if origin == left {
		l.items.Delete(c)
		return
	}
	l.items.DeleteBackward(c)
}
