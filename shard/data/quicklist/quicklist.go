package quicklist

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data/listpack"
)

// DefaultFill is Redis's default list-max-listpack-size, which limits nodes to 8 KiB. See New for the meaning of a
// fill.
const DefaultFill = -2

// minFill is the lowest valid fill, which limits nodes to 64 KiB.
const minFill = -5

// countFillBytes limits the size of a node in bytes when the fill is an element count.
const countFillBytes = 8 << 10

// List is a double-ended list of byte strings. The zero value is not valid; use New.
type List struct {
	head, tail *node
	length     int
	mem        int
	nodes      uint32
	limit      limit
	fill       int16
}

// limit is the maximum size of a node.
type limit struct {
	bytes uint32 // total size of the entries
	count uint16
}

// plainThreshold is the minimum size, in bytes, of an element that gets its own plain node. It affects only lists that
// are created after it is set, and also keeps their other nodes below that size. If it is 0, only elements larger than
// a node are stored in plain nodes.
var plainThreshold atomic.Uint32

// SetPlainThreshold sets the process-wide minimum size of an element that gets a plain node. It implements DEBUG
// QUICKLIST-PACKED-THRESHOLD.
func SetPlainThreshold(bytes uint32) { plainThreshold.Store(bytes) }

// ExceedsPlainThreshold reports whether an element of the given size needs a plain node because of SetPlainThreshold.
func ExceedsPlainThreshold(bytes int) bool {
	n := plainThreshold.Load()
	return n > 0 && bytes >= int(n)
}

// noCountLimit disables the count limit, because even the largest node cannot hold this many entries.
const noCountLimit = math.MaxUint16

// listBytes is the allocated size of a List itself.
const listBytes = 48

// New returns an empty list. fill has the meaning of Redis's list-max-listpack-size: -1 to -5 limit a node to 4, 8, 16,
// 32 and 64 KiB, and a positive value limits it to that many elements and 8 KiB. Values below -5 are treated as -5, and
// 0 as 1.
func New(fill int) *List {
	fill = min(max(fill, minFill), math.MaxInt16)
	l := &List{fill: int16(fill), limit: limit{bytes: countFillBytes, count: uint16(max(fill, 1))}}
	if fill < 0 {
		l.limit = limit{bytes: 2048 << -fill, count: noCountLimit}
	}
	if n := plainThreshold.Load(); n > 0 {
		l.limit.bytes = min(l.limit.bytes, n-1)
	}
	return l
}

// Fill returns the fill that was passed to New, clamped to its valid range.
func (l *List) Fill() int { return int(l.fill) }

// Len returns the number of elements.
func (l *List) Len() int { return l.length }

// MemBytes returns the number of bytes allocated for the list.
func (l *List) MemBytes() int { return listBytes + l.mem }

// Nodes returns the number of nodes.
func (l *List) Nodes() int { return int(l.nodes) }

// FitsOneNode reports whether all elements would fit in a single listpack within the limits of a node. The result does
// not depend on how the elements are currently divided among nodes.
func (l *List) FitsOneNode() bool {
	size := listpack.Start + 1 // the header and the terminator
	for n := l.head; n != nil; n = n.next {
		if size += n.used(); n.plain || size > int(l.limit.bytes) {
			return false
		}
	}
	return l.length <= int(l.limit.count)
}

// EachNode calls f with each node's encoded entries and entry count, until f returns false. It starts at the node whose
// first element has index i. For a plain node, entries is a single unencoded element.
func (l *List) EachNode(i int, f func(entries []byte, n int, plain bool) bool) {
	if i >= l.length {
		return
	}
	n, _ := l.locate(i)
	for ; n != nil && f(n.buf[n.lo:], int(n.count), n.plain); n = n.next {
	}
}

// PushBack adds b after the last element.
func (l *List) PushBack(b []byte) {
	e := listpack.Str(b)
	size := e.Size()
	n := l.tail
	if n == nil || !l.fits(n, size) {
		if l.oversize(size) {
			l.insertPlain(l.tail, b)
			return
		}
		n = l.newNode(l.tail, l.startSize(l.tail, size))
	}
	if n.tailSpace() < size {
		l.reserve(n, size, false)
	}
	hi := len(n.buf)
	n.buf = n.buf[:hi+size]
	e.Put(n.buf[hi:])
	n.count++
	l.length++
}

// PushFront adds b before the first element.
func (l *List) PushFront(b []byte) {
	e := listpack.Str(b)
	size := e.Size()
	n := l.head
	if n == nil || !l.fits(n, size) {
		if l.oversize(size) {
			l.insertPlain(nil, b)
			return
		}
		n = l.newNode(nil, l.startSize(l.head, size))
		n.setBounds(cap(n.buf), cap(n.buf))
	}
	if int(n.lo) < size {
		l.reserve(n, size, true)
	}
	n.lo -= uint32(size)
	e.Put(n.buf[n.lo:])
	n.count++
	l.length++
}

// PopFront removes and returns the first element. ok is false if the list is empty.
func (l *List) PopFront() (v listpack.Value, ok bool) {
	n := l.head
	if n == nil {
		return v, false
	}
	v = n.value(int(n.lo))
	l.length--
	if n.count--; n.count == 0 {
		l.unlink(n)
		return v, true
	}
	n.lo += uint32(n.sizeAt(int(n.lo)))
	l.shrinkEnd(n)
	return v, true
}

// PopBack removes and returns the last element. ok is false if the list is empty.
func (l *List) PopBack() (v listpack.Value, ok bool) {
	n := l.tail
	if n == nil {
		return v, false
	}
	at := len(n.buf) - n.sizeBefore(len(n.buf))
	v = n.value(at)
	l.length--
	if n.count--; n.count == 0 {
		l.unlink(n)
		return v, true
	}
	n.buf = n.buf[:at]
	l.shrinkEnd(n)
	return v, true
}

// fits reports whether an entry of size bytes can be added to n.
func (l *List) fits(n *node, size int) bool {
	return !n.plain && n.used()+size <= int(l.limit.bytes) && n.count < l.limit.count
}

// oversize reports whether an entry of size bytes needs a node of its own.
func (l *List) oversize(size int) bool { return size > int(l.limit.bytes) }

// insertPlain inserts b as a plain node after prev, or at the head if prev is nil.
func (l *List) insertPlain(prev *node, b []byte) {
	n := l.newNode(prev, 0)
	l.setPlain(n, b)
	l.length++
}

// setPlain makes n a plain node that holds a copy of b.
func (l *List) setPlain(n *node, b []byte) {
	l.setBuf(n, slices.Clone(b))
	n.lo, n.count, n.plain = 0, 1, true
}

// setSingle makes e the only entry of n.
func (l *List) setSingle(n *node, e *listpack.Entry) {
	l.setBuf(n, alloc(e.Size()))
	n.setBounds(0, e.Size())
	e.Put(n.buf)
	n.count, n.plain = 1, false
}

// insertAt inserts b into n at the given buffer offset, which may be the end of the run.
func (l *List) insertAt(n *node, at int, b []byte) {
	e := listpack.Str(b)
	size := e.Size()
	if l.fits(n, size) {
		l.put(n, at-int(n.lo), &e)
		return
	}
	before, after := n, n.next
	switch at {
	case int(n.lo):
		before, after = n.prev, n
	case len(n.buf):
	default:
		l.split(n, at)
		after = n.next
	}
	switch {
	case l.oversize(size):
		l.insertPlain(before, b)
	case before != nil && l.fits(before, size):
		l.put(before, before.used(), &e)
	case after != nil && l.fits(after, size):
		l.put(after, 0, &e)
	default:
		l.setSingle(l.newNode(before, 0), &e)
		l.length++
	}
}

// put inserts e into n at offset rel in its run.
func (l *List) put(n *node, rel int, e *listpack.Entry) {
	at := l.openGap(n, rel, e.Size())
	e.Put(n.buf[at:])
	n.count++
	l.length++
}

// RemoveRange removes up to count elements, beginning at index start, which must not be negative.
func (l *List) RemoveRange(start, count int) {
	count = min(count, l.length-start)
	if count <= 0 {
		return
	}
	n, i := l.locate(start)
	l.length -= count
	for count > 0 {
		next := n.next
		k := min(count, int(n.count)-i)
		if k == int(n.count) {
			l.unlink(n)
		} else {
			n.removeRun(i, k)
			l.shrink(n)
		}
		count -= k
		n, i = next, 0
	}
}

// removeRun removes count entries from n, starting at the i-th. At least one entry must remain.
func (n *node) removeRun(i, count int) {
	from, to := n.offset(i), len(n.buf)
	if i+count < int(n.count) {
		to = n.offset(i + count)
	}
	n.cut(from-int(n.lo), to-from)
	n.count -= uint16(count)
}

// locate returns the node that holds element i and the element's index in that node. i must be in [0, Len).
func (l *List) locate(i int) (*node, int) {
	if i < l.length/2 {
		n := l.head
		for ; i >= int(n.count); n = n.next {
			i -= int(n.count)
		}
		return n, i
	}
	n, left := l.tail, l.length-i
	for ; left > int(n.count); n = n.prev {
		left -= int(n.count)
	}
	return n, int(n.count) - left
}
