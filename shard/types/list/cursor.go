package list

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/quicklist"
)

// cursor points to an element of a list in either encoding. Any modification of the list invalidates it.
type cursor struct {
	pack listpack.Pack // nil for a long list
	off  int
	long quicklist.Cursor
}

// at returns a cursor at element i. A negative i counts from the end.
func (l *List) at(i int) cursor {
	if l.long != nil {
		return cursor{long: l.long.items.Index(i)}
	}
	return cursor{pack: l.pack, off: l.pack.Seek(i)}
}

// cursorFrom returns a cursor at the element at the given end.
func (l *List) cursorFrom(side end) cursor {
	switch {
	case l.long != nil:
		return cursor{long: l.long.cursorFrom(side)}
	case side == left:
		return cursor{pack: l.pack, off: l.pack.First()}
	}
	return cursor{pack: l.pack, off: l.pack.Last()}
}

// Valid reports whether the cursor points to an element. All other methods require a valid cursor.
func (c *cursor) Valid() bool {
	if c.pack != nil {
		return c.off != listpack.None
	}
	return c.long.Valid()
}

// Value returns the element.
func (c *cursor) Value() listpack.Value {
	if c.pack != nil {
		return c.pack.Get(c.off)
	}
	return c.long.Value()
}

// Next moves to the next element.
func (c *cursor) Next() {
	if c.pack != nil {
		c.off = c.pack.Next(c.off)
		return
	}
	c.long.Next()
}

// Prev moves to the previous element.
func (c *cursor) Prev() {
	if c.pack != nil {
		c.off = c.pack.Prev(c.off)
		return
	}
	c.long.Prev()
}

// cursorFrom returns a cursor at the element at the given end.
func (l *Long) cursorFrom(side end) quicklist.Cursor {
	if side == left {
		return l.items.Front()
	}
	return l.items.Back()
}

// walk calls f with each of the first n elements, counting inward from the given end. n must not exceed Len.
func (l *List) walk(side end, n int, f func(listpack.Value)) {
	for c := l.cursorFrom(side); n > 0; n-- {
		f(c.Value())
		c.step(side)
	}
}

// step moves c one element further from origin.
func (c *cursor) step(origin end) {
	if origin == left {
		c.Next()
		return
	}
	c.Prev()
}

// step moves c one element further from origin.
func step(c *quicklist.Cursor, origin end) {
	if origin == left {
		c.Next()
		return
	}
	c.Prev()
}
