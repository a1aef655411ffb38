package list

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/quicklist"
)

// cursor is at an element of a list, or at none. A change of the list ends its use.
type cursor struct {
	pack listpack.Pack // of a short list, else nil
	off  int
	long quicklist.Cursor
}

// at returns a cursor at element i, from the end if negative.
func (l *List) at(i int) cursor {
	if l.long != nil {
		return cursor{long: l.long.items.Index(i)}
	}
	return cursor{pack: l.pack, off: l.pack.Seek(i)}
}

// from returns a cursor at the outermost element of an end.
func (l *List) cursorFrom(at end) cursor {
	switch {
	case l.long != nil:
		return cursor{long: l.long.cursorFrom(at)}
	case at == left:
		return cursor{pack: l.pack, off: l.pack.First()}
	}
	return cursor{pack: l.pack, off: l.pack.Last()}
}

// Valid tells whether the cursor is at an element, as the methods below need it.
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

// Next moves to the following element.
func (c *cursor) Next() {
	if c.pack != nil {
		c.off = c.pack.Next(c.off)
		return
	}
	c.long.Next()
}

// Prev moves to the element before.
func (c *cursor) Prev() {
	if c.pack != nil {
		c.off = c.pack.Prev(c.off)
		return
	}
	c.long.Prev()
}

// from returns a cursor at the outermost element of an end.
func (l *Long) cursorFrom(at end) quicklist.Cursor {
	if at == left {
		return l.items.Front()
	}
	return l.items.Back()
}

// walk calls f with the n elements, at most Len, next to an end, from there on.
func (l *List) walk(at end, n int, f func(listpack.Value)) {
	for c := l.cursorFrom(at); n > 0; n-- {
		f(c.Value())
		c.step(at)
	}
}

// step moves c away from the end it started at.
func (c *cursor) step(origin end) {
	if origin == left {
		c.Next()
		return
	}
	c.Prev()
}

// step moves c away from the end it started at.
func step(c *quicklist.Cursor, origin end) {
	if origin == left {
		c.Next()
		return
	}
	c.Prev()
}
