package list

import (
	"unsafe"

	"github.com/troupedb/troupe/shard/data/quicklist"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Long is a list that is too long for its key's record. Methods that take a keyspace
// report to it what they do.
type Long struct {
	keyspace.Link
	items quicklist.List
}

var _ keyspace.ListObject = (*Long)(nil)

// New returns an empty list; fill is list-max-listpack-size.
func New(fill int) *Long { return &Long{items: *quicklist.New(fill)} }

// Kind implements keyspace.Object.
func (*Long) Kind() keyspace.Kind { return keyspace.List }

// Encoding implements keyspace.Object.
func (*Long) Encoding() string { return "quicklist" }

// Len implements keyspace.Object.
func (l *Long) Len() int { return l.items.Len() }

// MemBytes implements keyspace.Object.
func (l *Long) MemBytes() int64 {
	return int64(unsafe.Sizeof(*l)-unsafe.Sizeof(l.items)) + int64(l.items.MemBytes())
}

// charge reports the size of the list to its keyspace. Every method that changes the list ends with it.
func (l *Long) charge(ks *keyspace.Keyspace) { ks.SetHeapBytes(&l.Link, l.MemBytes()) }

// Release implements keyspace.Object. Nothing of a long list is in the arena: it goes
// with the last pointer to it.
func (*Long) Release(int) bool { return true }

// Push puts vals at an end, one after the other.
func (l *Long) Push(ks *keyspace.Keyspace, at end, vals ...[]byte) {
	for _, v := range vals {
		if at == left {
			ks.WillInsert(l, 0, v)
			l.items.PushFront(v)
		} else {
			ks.WillInsert(l, l.Len(), v)
			l.items.PushBack(v)
		}
	}
	l.charge(ks)
}

// Drop takes n elements, at most Len, off an end.
func (l *Long) Drop(ks *keyspace.Keyspace, at end, n int) {
	first := 0
	if at == right {
		first = l.Len() - n
	}
	ks.WillRemove(l, first, n)
	switch {
	case n == 1 && at == left:
		l.items.PopFront()
	case n == 1:
		l.items.PopBack()
	default:
		l.items.RemoveRange(first, n)
	}
	l.charge(ks)
}

// Set replaces element i, from the end if negative, and tells whether it exists.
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

// Insert puts val before or behind the first element that equals pivot, and
// tells whether there is one.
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

// Remove takes out the elements that equal val: the limit of them that are
// nearest to an end, or all if limit is not positive. It returns how many.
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

// delete removes the element at c and moves c away from the end it started at.
func (l *Long) delete(c *quicklist.Cursor, origin end) {
	if origin == left {
		l.items.Delete(c)
		return
	}
	l.items.DeleteBackward(c)
}
