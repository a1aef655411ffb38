package quicklist

import (
	"github.com/troupedb/troupe/shard/data/listpack"
)

// node holds a run of count ≥ 1 entries in buf[lo:]. The rest of the buffer's capacity, before and after the run, is
// free space. A plain node holds a single element, which is buf itself without any encoding.
type node struct {
	prev, next *node
	buf        []byte
	lo         uint32
	count      uint16
	plain      bool
}

// nodeBytes is the allocated size of a node, excluding its buffer. One more field would raise it to 64.
const nodeBytes = 48

const (
	// minGrowth is the minimum number of bytes by which a buffer grows.
	minGrowth = 16
	// A buffer grows by 1/growthDivisor of its required size. The fraction is small because there may be many
	// single-node lists, whose free space adds up.
	growthDivisor = 4
	// If less than 1/slideDivisor of a buffer is free, the buffer grows instead of sliding its run to the other end.
	// Otherwise a queue would move its run on every push.
	slideDivisor = 8
	// initialNodeBytes is the initial buffer size of a node that is added next to existing nodes.
	initialNodeBytes = 1024
	// fullSizeFromNodes is the list length, in nodes, at which new nodes start out with a full-size buffer. One buffer
	// is then only a small fraction of the list.
	fullSizeFromNodes = 4
	// shrinkAbove is the buffer size above which shrinking is worthwhile.
	shrinkAbove = 128
)

func (n *node) used() int { return len(n.buf) - int(n.lo) }

// tailSpace returns the number of free bytes after the run.
func (n *node) tailSpace() int { return cap(n.buf) - len(n.buf) }

// setBounds makes buf[lo:hi] the node's run.
func (n *node) setBounds(lo, hi int) {
	n.lo, n.buf = uint32(lo), n.buf[:hi]
}

// alloc returns an empty buffer of at least size bytes. Its capacity covers the whole block that the allocator
// returned.
func alloc(size int) []byte {
	b := append([]byte(nil), make([]byte, size)...)
	return b[:0]
}

// setBuf replaces the buffer of n and updates the list's memory count.
func (l *List) setBuf(n *node, buf []byte) {
	l.mem += cap(buf) - cap(n.buf)
	n.buf = buf
}

// reserve makes size bytes available before the run if front is set, or after it otherwise. Call it only if there is
// not enough space on that side.
func (l *List) reserve(n *node, size int, front bool) {
	used, capacity := n.used(), cap(n.buf)
	free := capacity - used
	if free < size || (free < capacity/slideDivisor && capacity < int(l.limit.bytes)) {
		l.growBuf(n, used+size, front)
		return
	}
	// There is enough space, but on the other side. Some of it stays there, so that alternating pushes at both ends do
	// not slide the run every time.
	retained := free / 4
	if free-retained < size {
		retained = 0
	}
	lo := retained
	if front {
		lo = free - retained
	}
	copy(n.buf[lo:capacity], n.buf[n.lo:])
	n.setBounds(lo, lo+used)
}

// growBuf moves n to a larger buffer of at least need bytes, with all free space on one side.
func (l *List) growBuf(n *node, need int, front bool) {
	size := need + max(need/growthDivisor, minGrowth)
	buf := alloc(max(need, min(size, int(l.limit.bytes))))
	lo, used := 0, n.used()
	if front {
		lo = cap(buf) - used
	}
	copy(buf[lo:cap(buf)], n.buf[n.lo:])
	l.setBuf(n, buf)
	n.setBounds(lo, lo+used)
}

// shrink reallocates a buffer that is mostly free. It leaves as much free space as is in use, so that neither pushes
// nor pops soon cause another reallocation.
func (l *List) shrink(n *node) {
	used := n.used()
	if n.plain || cap(n.buf) <= shrinkAbove || used*4 > cap(n.buf) {
		return
	}
	buf := append(alloc(2*used), n.buf[n.lo:]...)
	l.setBuf(n, buf)
	n.lo = 0
}

// shrinkEnd shrinks a node that is being popped from. In a list with many nodes it does nothing, because the whole
// buffer will soon be freed.
func (l *List) shrinkEnd(n *node) {
	if l.nodes < fullSizeFromNodes {
		l.shrink(n)
	}
}

// openGap opens a gap of size bytes at offset rel in the run and returns the gap's offset in buf. It moves the shorter
// side if there is space to do so.
func (l *List) openGap(n *node, rel, size int) int {
	front := rel < n.used()-rel
	if front && int(n.lo) < size || !front && n.tailSpace() < size {
		front = int(n.lo) >= size
		if !front && n.tailSpace() < size {
			l.reserve(n, size, false)
		}
	}
	lo, hi := int(n.lo), len(n.buf)
	at := lo + rel
	if front {
		copy(n.buf[lo-size:], n.buf[lo:at])
		n.setBounds(lo-size, hi)
		return at - size
	}
	n.setBounds(lo, hi+size)
	copy(n.buf[at+size:], n.buf[at:hi])
	return at
}

// cut removes size bytes at offset rel in the run, moving the shorter side.
func (n *node) cut(rel, size int) {
	lo, hi := int(n.lo), len(n.buf)
	at := lo + rel
	if rel < hi-at-size {
		copy(n.buf[lo+size:], n.buf[lo:at])
		n.setBounds(lo+size, hi)
		return
	}
	copy(n.buf[at:], n.buf[at+size:])
	n.setBounds(lo, hi-size)
}

// offset returns the offset in buf of the i-th entry. i must be in [0, count).
func (n *node) offset(i int) int {
	if i < int(n.count)/2 {
		at := int(n.lo)
		for ; i > 0; i-- {
			at += listpack.SizeAt(n.buf[at:])
		}
		return at
	}
	at := len(n.buf)
	for ; i < int(n.count); i++ {
		at -= n.sizeBefore(at)
	}
	return at
}

func (n *node) value(at int) listpack.Value {
	if n.plain {
		return listpack.Value{Str: n.buf}
	}
	return listpack.ValueAt(n.buf[at:])
}

func (n *node) sizeAt(at int) int {
	if n.plain {
		return len(n.buf)
	}
	return listpack.SizeAt(n.buf[at:])
}

func (n *node) sizeBefore(at int) int {
	if n.plain {
		return len(n.buf)
	}
	return listpack.SizeBefore(n.buf[n.lo:at])
}

// newNode inserts an empty node with a buffer of at least size bytes after prev, or at the head if prev is nil.
func (l *List) newNode(prev *node, size int) *node {
	n := &node{prev: prev, next: l.head}
	if prev != nil {
		n.next = prev.next
		prev.next = n
	} else {
		l.head = n
	}
	if n.next != nil {
		n.next.prev = n
	} else {
		l.tail = n
	}
	l.mem += nodeBytes
	l.nodes++
	l.setBuf(n, alloc(size))
	return n
}

// startSize returns the initial buffer size for a new node next to neighbor. size is the size of the new node's first
// entry. The neighbor is full, so its size predicts how much the new node will hold, whether the limit is in bytes or
// in elements.
func (l *List) startSize(neighbor *node, size int) int {
	if neighbor == nil {
		return size
	}
	start := min(neighbor.used()+neighbor.used()/16, int(l.limit.bytes))
	if l.nodes < fullSizeFromNodes || neighbor.plain {
		start = min(start, initialNodeBytes)
	}
	return max(start, size)
}

func (l *List) unlink(n *node) {
	if n.prev != nil {
		n.prev.next = n.next
	} else {
		l.head = n.next
	}
	if n.next != nil {
		n.next.prev = n.prev
	} else {
		l.tail = n.prev
	}
	l.mem -= nodeBytes + cap(n.buf)
	l.nodes--
}

// split moves the tail of n's run, starting at the given offset, to a new node after n. The offset must be inside the
// run.
func (l *List) split(n *node, at int) {
	moved := n.buf[at:]
	m := l.newNode(n, len(moved))
	m.buf = append(m.buf, moved...)
	n.buf = n.buf[:at]
	// m.count temporarily counts the entries that stay in n.
	for left := n.buf[n.lo:]; len(left) > 0; left = left[listpack.SizeAt(left):] {
		m.count++
	}
	m.count, n.count = n.count-m.count, m.count
	l.shrink(n)
}
