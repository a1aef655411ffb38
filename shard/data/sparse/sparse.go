package sparse

// Array maps indexes to byte strings. The zero value is an empty array. It is not safe for concurrent use.
type Array struct {
	root                *node // nil if the array is empty
	bytes               int
	slices, directories int
}

// Count returns the number of elements.
func (a *Array) Count() int {
	if a.root == nil {
		return 0
	}
	return a.root.count
}

// MemBytes returns the heap memory that the elements and the tree use, without the Array itself.
func (a *Array) MemBytes() int { return a.bytes }

// Last returns the highest index that has an element. ok is false if the array is empty.
func (a *Array) Last() (index uint64, ok bool) {
	n := a.root
	if n == nil {
		return 0, false
	}
	for !n.isSlice() {
		n = n.children[len(n.children)-1]
	}
	return n.leafBase(n.occupied.last()) + uint64(n.leaves[len(n.leaves)-1].occupied.last()), true
}

// Nth returns the index of the element that has rank elements before it. rank must be less than Count.
func (a *Array) Nth(rank int) (index uint64) {
	n := a.root
	for !n.isSlice() {
		i := 0
		for ; rank >= n.children[i].count; i++ {
			rank -= n.children[i].count
		}
		n = n.children[i]
	}
	n.visit(n.base, n.maxIndex(), false, func(b Block) bool {
		return b.Each(func(i uint64, _ []byte) bool {
			index, rank = i, rank-1
			return rank >= 0
		})
	})
	return index
}

// Get returns the value at an index. ok is false if the index is empty.
func (a *Array) Get(index uint64) (val []byte, ok bool) {
	for n := a.root; n != nil && n.covers(index) && n.occupied.has(n.position(index)); {
		rank := n.occupied.rank(n.position(index))
		if !n.isSlice() {
			n = n.children[rank]
			continue
		}
		if l, pos := &n.leaves[rank], uint(index%fanout); l.occupied.has(pos) {
			return l.get(pos), true
		}
		break
	}
	return nil, false
}

// Set stores a copy of val at an index, and reports whether the index was empty.
func (a *Array) Set(index uint64, val []byte) (added bool) {
	if a.root == nil {
		a.root = a.newSlice(index)
	}
	return a.set(&a.root, index, val)
}

// Delete removes the elements from index lo to index hi, inclusive, and returns their number. lo must not exceed hi.
func (a *Array) Delete(lo, hi uint64) (deleted int) {
	if a.root != nil {
		a.root, deleted = a.delete(a.root, lo, hi)
	}
	return deleted
}

// CountRange returns the number of elements from index lo to index hi, inclusive, without visiting them. lo must not
// exceed hi.
func (a *Array) CountRange(lo, hi uint64) int {
	if a.root == nil {
		return 0
	}
	return a.root.countRange(lo, hi)
}

// Each calls f for the elements from index first to index last, inclusive, until f returns false. The order is
// descending if first is greater than last. f must not modify the array.
func (a *Array) Each(first, last uint64, f func(index uint64, val []byte) bool) {
	a.EachBlock(first, last, func(b Block) bool { return b.Each(f) })
}

// EachBlock is like Each, but calls f once for each group of neighboring elements.
func (a *Array) EachBlock(first, last uint64, f func(Block) bool) {
	if a.root != nil {
		a.root.visit(min(first, last), max(first, last), first > last, f)
	}
}

// Nodes returns the number of slices and directories in the tree.
func (a *Array) Nodes() (slices, directories int) { return a.slices, a.directories }

// EachSlice calls f for each slice, with its number of elements and the number of indexes that its leaves cover.
func (a *Array) EachSlice(f func(elements, indexes int)) {
	if a.root != nil {
		a.root.eachSlice(f)
	}
}
