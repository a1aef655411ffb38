package quicklist

import "github.com/troupedb/troupe/shard/data/listpack"

// Cursor points to an element of a list. The zero Cursor is invalid.
type Cursor struct {
	n      *node
	offset int // offset of the element in the node's buffer
}

// Front returns a cursor at the first element. The cursor is invalid if the list is empty.
func (l *List) Front() Cursor { return atFirst(l.head) }

// Back returns a cursor at the last element. The cursor is invalid if the list is empty.
func (l *List) Back() Cursor { return atLast(l.tail) }

// Index returns a cursor at element i. A negative i counts from the end, where -1 is the last element. The cursor is
// invalid if i is out of range.
func (l *List) Index(i int) Cursor {
	if i < 0 {
		i += l.length
	}
	if i < 0 || i >= l.length {
		return Cursor{}
	}
	n, i := l.locate(i)
	if n.plain {
		return Cursor{n: n}
	}
	return Cursor{n: n, offset: n.offset(i)}
}

func atFirst(n *node) Cursor {
	if n == nil {
		return Cursor{}
	}
	return Cursor{n: n, offset: int(n.lo)}
}

func atLast(n *node) Cursor {
	if n == nil {
		return Cursor{}
	}
	return Cursor{n: n, offset: len(n.buf) - n.sizeBefore(len(n.buf))}
}

// Valid reports whether the cursor points to an element. All other methods require a valid cursor.
func (c *Cursor) Valid() bool { return c.n != nil }

// Value returns the element.
func (c *Cursor) Value() listpack.Value { return c.n.value(c.offset) }

// Next moves to the next element. The cursor becomes invalid after the last one.
func (c *Cursor) Next() {
	c.offset += c.n.sizeAt(c.offset)
	if c.offset == len(c.n.buf) {
		*c = atFirst(c.n.next)
	}
}

// Prev moves to the previous element. The cursor becomes invalid before the first one.
func (c *Cursor) Prev() {
	if c.offset == int(c.n.lo) {
		*c = atLast(c.n.prev)
		return
	}
	c.offset -= c.n.sizeBefore(c.offset)
}

// InsertBefore inserts b before the element at c, and invalidates c.
func (l *List) InsertBefore(c Cursor, b []byte) { l.insertAt(c.n, c.offset, b) }

// InsertAfter inserts b after the element at c, and invalidates c.
func (l *List) InsertAfter(c Cursor, b []byte) { l.insertAt(c.n, c.offset+c.n.sizeAt(c.offset), b) }

// Replace replaces the element at c with b, and invalidates c.
func (l *List) Replace(c Cursor, b []byte) {
	n, e := c.n, listpack.Str(b)
	size, old := e.Size(), n.sizeAt(c.offset)
	switch {
	case n.count == 1 && l.oversize(size):
		l.setPlain(n, b)
	case n.count == 1 && (n.plain || size > cap(n.buf)):
		l.setSingle(n, &e)
	case size == old:
		e.Put(n.buf[c.offset:])
	case n.used()-old+size <= int(l.limit.bytes):
		rel := c.offset - int(n.lo)
		n.cut(rel, old)
		e.Put(n.buf[l.openGap(n, rel, size):])
		l.shrink(n)
	default:
		rel := c.offset - int(n.lo)
		n.cut(rel, old)
		n.count--
		l.length--
		l.insertAt(n, int(n.lo)+rel, b)
	}
}

// Delete removes the element at c and moves c to the next element.
func (l *List) Delete(c *Cursor) {
	next := c.n.next
	rel, emptied := l.remove(c)
	switch {
	case emptied || rel == c.n.used():
		*c = atFirst(next)
	default:
		c.offset = int(c.n.lo) + rel
	}
}

// DeleteBackward removes the element at c and moves c to the previous element.
func (l *List) DeleteBackward(c *Cursor) {
	prev := c.n.prev
	rel, emptied := l.remove(c)
	if emptied || rel == 0 {
		*c = atLast(prev)
		return
	}
	c.offset = int(c.n.lo) + rel
	c.offset -= c.n.sizeBefore(c.offset)
}

// remove removes the element at c and returns its former offset in the node's run of entries. If the node became empty,
// it is unlinked and emptied is true.
func (l *List) remove(c *Cursor) (rel int, emptied bool) {
	n := c.n
	l.length--
	if n.count == 1 {
		l.unlink(n)
		return 0, true
	}
	rel = c.offset - int(n.lo)
	n.cut(rel, n.sizeAt(c.offset))
	n.count--
	l.shrink(n)
	return rel, false
}
