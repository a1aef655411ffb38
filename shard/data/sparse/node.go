package sparse

import (
	"math/bits"
	"slices"
	"unsafe"
)

const (
	levelBits = 6
	fanout    = 1 << levelBits
	// SliceSize is the number of consecutive indexes that a slice covers.
	SliceSize = fanout * fanout
)

// node is a slice, which has leaves, or a directory, which has children.
type node struct {
	base     uint64 // the lowest index that the node covers
	shift    uint   // each position covers 1<<shift indexes
	occupied mask
	count    int // number of elements below the node
	leaves   []leaf
	children []*node
}

func (n *node) isSlice() bool { return n.shift == levelBits }

// maxIndex returns the highest index that the node covers. A directory of the top level has only 16 positions.
func (n *node) maxIndex() uint64 { return n.base | (fanout<<n.shift - 1) }

func (n *node) covers(index uint64) bool { return (index^n.base)>>n.shift < fanout }

// position returns the position of an index that the node covers.
func (n *node) position(index uint64) uint { return uint(index>>n.shift) % fanout }

// overlap returns the occupied positions that cover an index from lo to hi.
func (n *node) overlap(lo, hi uint64) mask {
	if hi < n.base || lo > n.maxIndex() {
		return 0
	}
	return n.occupied & maskOf(n.position(max(lo, n.base)), n.position(min(hi, n.maxIndex())))
}

// leafBase returns the lowest index of the leaf at a position of a slice.
func (n *node) leafBase(pos uint) uint64 { return n.base + uint64(pos)*fanout }

// leafRange returns the part of the range from lo to hi that lies in the leaf at pos, as positions in that leaf.
func (n *node) leafRange(pos uint, lo, hi uint64) (uint, uint) {
	base := n.leafBase(pos)
	return uint(max(lo, base) - base), uint(min(hi-base, fanout-1))
}

// memBytes returns the memory of the node itself, without that of its children and of the leaves' values.
func (n *node) memBytes() int {
	return int(unsafe.Sizeof(*n)) + cap(n.leaves)*int(unsafe.Sizeof(leaf{})) + cap(n.children)*int(unsafe.Sizeof(n))
}

// newSlice returns an empty slice that covers index.
func (a *Array) newSlice(index uint64) *node {
	n := &node{base: index &^ (SliceSize - 1), shift: levelBits}
	a.slices++
	a.bytes += n.memBytes()
	return n
}

// newDirectory returns the lowest directory that covers both child and index. child is its only child so far.
func (a *Array) newDirectory(child *node, index uint64) *node {
	shift := uint(bits.Len64(child.base^index)-1) / levelBits * levelBits
	n := &node{base: index &^ (fanout<<shift - 1), shift: shift, count: child.count}
	n.occupied, n.children = 1<<n.position(child.base), append(make([]*node, 0, 2), child)
	a.directories++
	a.bytes += n.memBytes()
	return n
}

// set stores a value in the subtree at *link and reports whether the index was empty.
func (a *Array) set(link **node, index uint64, val []byte) (added bool) {
	if !(*link).covers(index) {
		*link = a.newDirectory(*link, index)
	}
	n := *link
	pos := n.position(index)
	if !n.occupied.has(pos) {
		a.occupy(n, pos, index)
	}
	if rank := n.occupied.rank(pos); n.isSlice() {
		l := &n.leaves[rank]
		a.bytes -= l.memBytes()
		added = l.set(uint(index%fanout), val)
		a.bytes += l.memBytes()
	} else {
		added = a.set(&n.children[rank], index, val)
	}
	if added {
		n.count++
	}
	return added
}

// occupy adds an empty leaf or slice for index at a position of n.
func (a *Array) occupy(n *node, pos uint, index uint64) {
	a.bytes -= n.memBytes()
	if rank := n.occupied.rank(pos); n.isSlice() {
		n.leaves = slices.Insert(n.leaves, rank, leaf{})
	} else {
		n.children = slices.Insert(n.children, rank, a.newSlice(index))
	}
	n.occupied |= 1 << pos
	a.bytes += n.memBytes()
}

// delete removes the elements from lo to hi below n. It returns their number and the node that takes the place of n,
// which is nil if no elements remain.
func (a *Array) delete(n *node, lo, hi uint64) (rest *node, deleted int) {
	a.bytes -= n.memBytes()
	// The positions are visited in reverse, so that removing many of them moves few entries.
	for todo := n.overlap(lo, hi); todo != 0; {
		if pos := todo.pop(true); n.isSlice() {
			deleted += a.deleteInLeaf(n, pos, lo, hi)
		} else {
			deleted += a.deleteInChild(n, pos, lo, hi)
		}
	}
	switch n.count -= deleted; {
	case n.isSlice() && n.count == 0:
		a.slices--
		return nil, deleted
	case n.count == 0:
		a.directories--
		return nil, deleted
	case len(n.children) == 1:
		a.directories--
		return n.children[0], deleted
	}
	n.leaves, n.children = shrink(n.leaves), shrink(n.children)
	a.bytes += n.memBytes()
	return n, deleted
}

func (a *Array) deleteInLeaf(n *node, pos uint, lo, hi uint64) (deleted int) {
	rank := n.occupied.rank(pos)
	l := &n.leaves[rank]
	from, to := n.leafRange(pos, lo, hi)
	a.bytes -= l.memBytes()
	if l.occupied&^maskOf(from, to) != 0 {
		deleted = l.delete(from, to)
		a.bytes += l.memBytes()
		return deleted
	}
	deleted = l.occupied.len()
	n.leaves = slices.Delete(n.leaves, rank, rank+1)
	n.occupied &^= 1 << pos
	return deleted
}

func (a *Array) deleteInChild(n *node, pos uint, lo, hi uint64) (deleted int) {
	rank := n.occupied.rank(pos)
	if n.children[rank], deleted = a.delete(n.children[rank], lo, hi); n.children[rank] == nil {
		n.children = slices.Delete(n.children, rank, rank+1)
		n.occupied &^= 1 << pos
	}
	return deleted
}

// countRange returns the number of elements from lo to hi below n.
func (n *node) countRange(lo, hi uint64) (count int) {
	if lo <= n.base && n.maxIndex() <= hi {
		return n.count
	}
	for todo := n.overlap(lo, hi); todo != 0; {
		pos := todo.pop(false)
		if rank := n.occupied.rank(pos); n.isSlice() {
			count += (n.leaves[rank].occupied & maskOf(n.leafRange(pos, lo, hi))).len()
		} else {
			count += n.children[rank].countRange(lo, hi)
		}
	}
	return count
}

// visit calls f for the blocks from index lo to hi below n. It stops and returns false as soon as f returns false.
func (n *node) visit(lo, hi uint64, reverse bool, f func(Block) bool) bool {
	for todo := n.overlap(lo, hi); todo != 0; {
		pos := todo.pop(reverse)
		rank := n.occupied.rank(pos)
		if n.isSlice() {
			l := &n.leaves[rank]
			if !f(Block{l, n.leafBase(pos), l.occupied & maskOf(n.leafRange(pos, lo, hi)), reverse}) {
				return false
			}
		} else if !n.children[rank].visit(lo, hi, reverse, f) {
			return false
		}
	}
	return true
}

func (n *node) eachSlice(f func(elements, indexes int)) {
	if n.isSlice() {
		f(n.count, len(n.leaves)*fanout)
	}
	for _, child := range n.children {
		child.eachSlice(f)
	}
}
