package shape

import (
	"math/bits"

	"github.com/golang/geo/r1"
	"github.com/tidwall/btree"
)

// Index finds shapes by their bounds on a grid. It is a B-tree, because a search of an R-tree cannot pause while that
// changes. Shapes are ordered by their size class, and then by their lower left corner along a Z-order curve. The class
// limits how far from a query that corner can be.
type Index struct {
	tree    *btree.BTreeG[item]
	classes [gridBits + 1]int // the number of shapes in each
}

const (
	// ItemBytes is about the memory that an Index needs for a shape.
	ItemBytes = 52
	gridBits  = 29
	// maxRanges limits the ranges of keys that a search reads for one class. Fewer ranges include more other shapes.
	maxRanges = 6
	// scanChunk is the number of items that a search reads without a chance to pause, and scanWork is the work of that.
	scanChunk, scanWork = 128, 32
)

type item struct {
	key  uint64
	x, y span
	id   uint32
}

// span is a range of columns or rows, which includes both ends.
type span struct{ first, last int32 }

func (s span) overlaps(t span) bool { return s.first <= t.last && t.first <= s.last }

// covers allows for the rounding of both spans.
func (s span) covers(t span) bool { return s.first <= t.first+1 && t.last-1 <= s.last }

func (s span) len() int64 { return int64(s.last - s.first + 1) }

func (s span) halved() span { return span{s.first / 2, s.last / 2} }

// keyOf interleaves the bits of a column and a row, after those of the class.
func keyOf(class int, x, y int32) uint64 {
	key := uint64(class) << (2 * gridBits)
	for i := range gridBits {
		key |= uint64(x>>i&1<<1|y>>i&1) << (2 * i)
	}
	return key
}

// class returns the number of bits in the larger of the item's width and height.
func (it *item) class() int { return bits.Len64(uint64(max(it.x.len(), it.y.len()) - 1)) }

func (s *Shape) item(id uint32) item {
	it := item{x: s.span(s.shell.bounds.X), y: s.span(s.shell.bounds.Y), id: id}
	it.key = keyOf(it.class(), it.x.first, it.y.first)
	return it
}

func (s *Shape) span(i r1.Interval) span {
	const scale, roundingMargin = 1<<(gridBits-1) - 1, 0.001
	at := func(x float64) float64 { return float64((s.shell.toGrid(x)+1)*scale) + 0.5 }
	return span{int32(at(i.Lo) - roundingMargin), int32(at(i.Hi) + roundingMargin)}
}

// NewIndex returns an empty index. Only searches may run concurrently.
func NewIndex() *Index {
	less := func(a, b item) bool { return a.key < b.key || a.key == b.key && a.id < b.id }
	return &Index{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// Add adds a shape under an ID that is not in use.
func (x *Index) Add(id uint32, s *Shape) {
	it := s.item(id)
	x.tree.Set(it)
	x.classes[it.class()]++
}

// Remove reverses Add.
func (x *Index) Remove(id uint32, s *Shape) {
	it := s.item(id)
	x.tree.Delete(it)
	x.classes[it.class()]--
}

// Search visits the shapes whose bounds allow the relation to query, which must not be Disjoint. The meter may change
// the index.
func (x *Index) Search(r Relation, query *Shape, meter Meter, visit func(id uint32)) error {
	s := search{budget{meter: meter}, x.tree, r, query.item(0), visit}
	for class := range x.classes {
		if x.classes[class] > 0 {
			s.scanClass(class)
		}
	}
	return s.err
}

type search struct {
	budget
	tree     *btree.BTreeG[item]
	relation Relation
	query    item
	visit    func(id uint32)
}

// corners returns where a match of a class can begin, given the span of the query on that axis.
func (s *search) corners(class int, query span) span {
	if s.relation == Within {
		class = 0
	}
	return span{max(query.first-1<<class, 0), query.last}
}

// scanClass covers the possible corners with aligned squares, each of which is one range of keys.
func (s *search) scanClass(class int) {
	columns, rows, shift := s.corners(class, s.query.x), s.corners(class, s.query.y), 0
	for columns.len()*rows.len() > maxRanges {
		columns, rows, shift = columns.halved(), rows.halved(), shift+1
	}
	for x := columns.first; x <= columns.last; x++ {
		for y := rows.first; y <= rows.last; y++ {
			start := keyOf(class, x<<shift, y<<shift)
			s.scan(start, start+1<<(2*shift))
		}
	}
}

func (s *search) scan(start, end uint64) {
	for next, read := (item{key: start}), scanChunk; read == scanChunk && s.err == nil; {
		read = 0
		s.tree.Ascend(next, func(it item) bool {
			if it.key >= end {
				return false
			}
			if s.allows(&it) {
				s.visit(it.id)
			}
			next.key, next.id, read = it.key, it.id+1, read+1
			return read < scanChunk
		})
		s.spend(scanWork)
	}
}

func (s *search) allows(it *item) bool {
	switch q := &s.query; s.relation {
	case Within:
		return q.x.covers(it.x) && q.y.covers(it.y)
	case Contains:
		return it.x.covers(q.x) && it.y.covers(q.y)
	default:
		return it.x.overlaps(q.x) && it.y.overlaps(q.y)
	}
}
