package jsondoc

import (
	"iter"
	"math"
)

// Cursor visits the children of a container in order.
type Cursor struct {
	Name  []byte // of the current member; nil in an array
	Value Value  // the current child

	rest     []byte // of the body, or of the current leaf
	offset   uint32 // of rest
	isObject bool

	// These fields matter only in a paged container.
	tree    *[referenceBytes]byte // nil if there is nothing but rest
	start   uint32                // the offset of the first child
	index   int32                 // of the next child
	leafEnd int32                 // the index of the first child after the current leaf
}

// Children returns a Cursor that is before the first child of v. A value that is not a container has no children.
func (v Value) Children() (c Cursor) {
	if !v.IsContainer() {
		return c
	}
	c.isObject, c.offset = v.layout() == tagObject, v.offset+wideHeaderBytes
	c.Value = Value{pages: v.pages, format: formatOf(v.layout()), depth: v.depth + 1, isElement: !c.isObject}
	switch tag := v.data[0]; {
	case tag == tagReference:
		c.tree, c.start = (*[referenceBytes]byte)(v.data), c.offset
	case tag&wideFlag != 0:
		c.rest = v.data[wideHeaderBytes:]
	default:
		c.rest, c.offset = v.data[narrowHeaderBytes:], v.offset+narrowHeaderBytes
	}
	return c
}

// Next advances to the next child, and reports whether there is one.
func (c *Cursor) Next() bool {
	if len(c.rest) == 0 && (c.tree == nil || !c.seekLeaf(int(c.index))) {
		return false
	}
	rest, offset := c.rest, c.offset
	if c.isObject {
		size := entrySize(rest)
		c.Name, rest, offset = packedText(rest[:size]), rest[size:], offset+uint32(size)
	}
	size := c.Value.format.width()
	if size == 0 {
		size = entrySize(rest)
	}
	c.Value.data, c.Value.offset, c.rest = rest[:size], offset, rest[size:]
	if c.Value.format == Mixed && rest[0] == tagReference {
		size = c.Value.Size()
	}
	c.offset, c.index = offset+uint32(size), c.index+1
	return true
}

// seekCost is the number of children that can be read in the time that it takes to find a leaf.
const seekCost = 32

// Skip passes over n children, which must exist. It returns the cost of that, as a number of children read.
func (c *Cursor) Skip(n int) (cost int) {
	if target := int(c.index) + n; c.tree != nil && target >= int(c.leafEnd) {
		c.seekLeaf(target)
		n, cost = target-int(c.index), seekCost
	}
	if width := c.Value.format.width(); width != 0 {
		c.rest, c.offset, c.index = c.rest[n*width:], c.offset+uint32(n*width), c.index+int32(n)
		return cost
	}
	entries := n
	if c.isObject {
		entries *= 2
	}
	length, size := measureEntries(c.rest, entries)
	c.rest, c.offset, c.index = c.rest[length:], c.offset+uint32(size), c.index+int32(n)
	return cost + n
}

// measureEntries returns the length of the first n entries, and the sum of Value.Size over them.
func measureEntries(entries []byte, n int) (length, size int) {
	for ; n > 0; n-- {
		switch tag := entries[length]; { // The most common entries avoid the call of entrySize.
		case tag >= tagShortString:
			length += 1 + int(tag-tagShortString)
		case tag >= tagSmallInt:
			length++
		case tag == tagInt:
			for length += 2; entries[length-1] >= 0x80; {
				length++
			}
		case tag == tagReference:
			size += Root(entries[length:][:referenceBytes]).Size() - referenceBytes
			length += referenceBytes
		default:
			length += entrySize(entries[length:])
		}
	}
	return length, size + length
}

// seekLeaf moves c to the start of the leaf with the child at the given index. If there is no such child, it moves c to
// the end and returns false.
func (c *Cursor) seekLeaf(index int) bool {
	if index >= reference(c.tree[:]).count() {
		c.rest, c.index = nil, int32(index)
		return false
	}
	c.seek(index, math.MaxUint32)
	return true
}

// seekOffset moves c to the start of the leaf that contains an offset.
func (c *Cursor) seekOffset(offset uint32) { c.seek(math.MaxInt, offset) }

// seek moves c to the start of the first leaf that extends beyond the index or the offset. There must be such a leaf.
func (c *Cursor) seek(index int, offset uint32) {
	r := run{reference: c.tree[:], pages: c.Value.pages, offset: c.start}
	for r.level() > leafLevel {
		part := reference(r.pages.page(r.id()))
		for ; index >= r.first+part.count() && offset >= r.offset+part.size(); part = part[referenceBytes:] {
			r.first, r.offset = r.first+part.count(), r.offset+part.size()
		}
		r.reference = part[:referenceBytes]
	}
	c.enter(r)
}

// enter moves c to the start of a leaf.
func (c *Cursor) enter(leaf run) {
	pg := leaf.pages.page(leaf.id())
	c.rest, c.Value.format, c.offset = pg[1:], formatOf(pg[0]), leaf.offset
	c.index, c.leafEnd = int32(leaf.first), int32(leaf.end())
}

// run is a view of the consecutive children of a paged container that are below one page.
type run struct {
	reference
	pages  *Pages
	first  int    // the index of the first child
	offset uint32 // of the first child
	depth  uint8  // of the children
}

// wholeRun returns all children of a paged container.
func (v Value) wholeRun() run {
	return run{reference: v.data, pages: v.pages, offset: v.offset + wideHeaderBytes, depth: v.depth + 1}
}

// end returns the index after that of the last child.
func (r run) end() int { return r.first + r.count() }

// parts yields the runs of which a branch consists.
func (r run) parts() iter.Seq[run] {
	return func(yield func(run) bool) {
		part := r
		for rest := r.pages.page(r.id()); len(rest) > 0; rest = rest[referenceBytes:] {
			part.reference = reference(rest[:referenceBytes])
			if !yield(part) {
				return
			}
			part.first, part.offset = part.end(), part.offset+part.size()
		}
	}
}

// children returns a Cursor for the children of a leaf.
func (r run) children() (c Cursor) {
	c.isObject = r.layout() == tagObject
	c.Value = Value{pages: r.pages, depth: r.depth, isElement: !c.isObject}
	c.enter(r)
	return c
}
