package stream

import (
	"slices"
	"unsafe"
)

// index is an ordered map from IDs to T. It stores its items in blocks, so that an insert or delete moves few items. T
// must not contain pointers, so that the garbage collector does not scan the blocks.
type index[T any] struct {
	blocks [][]item[T]
	n      int
	slots  int // the sum of the capacities of the blocks
}

// heapBytes returns the memory that the index has allocated.
func (x *index[T]) heapBytes() int64 {
	return int64(x.slots)*int64(unsafe.Sizeof(item[T]{})) + int64(cap(x.blocks))*int64(unsafe.Sizeof([]item[T]{}))
}

// setBlock replaces block i.
func (x *index[T]) setBlock(i int, b []item[T]) {
	x.slots += cap(b) - cap(x.blocks[i])
	x.blocks[i] = b
}

// deleteBlock removes block i. The list of blocks shrinks when most of it is unused, unless it is small.
func (x *index[T]) deleteBlock(i int) {
	const keptBlocks = 4
	x.setBlock(i, nil)
	if x.blocks = slices.Delete(x.blocks, i, i+1); cap(x.blocks) > max(4*len(x.blocks), keptBlocks) {
		x.blocks = append([][]item[T](nil), x.blocks...)
	}
}

type item[T any] struct {
	id  ID
	val T
}

// maxBlock is the maximum number of items in a block.
const maxBlock = 128

// seek returns the position of the first item whose ID is at least id, and reports whether it equals id.
func (x *index[T]) seek(id ID) (p indexPos, found bool) {
	p.block, _ = slices.BinarySearchFunc(x.blocks, id, func(b []item[T], id ID) int {
		return b[len(b)-1].id.Compare(id)
	})
	if p.block == len(x.blocks) {
		return p, false
	}
	p.offset, found = slices.BinarySearchFunc(x.blocks[p.block], id, func(i item[T], id ID) int {
		return i.id.Compare(id)
	})
	return p, found
}

// indexPos is the position of an item in an index. Any modification of the index invalidates it.
type indexPos struct{ block, offset int }

// at returns the item at p, or nil if p is past the last item.
func (x *index[T]) at(p indexPos) *item[T] {
	if p.block == len(x.blocks) {
		return nil
	}
	return &x.blocks[p.block][p.offset]
}

// after returns the position that follows p.
func (x *index[T]) after(p indexPos) indexPos {
	if p.offset++; p.offset == len(x.blocks[p.block]) {
		return indexPos{p.block + 1, 0}
	}
	return p
}

// get returns the value for id, or nil if there is none.
func (x *index[T]) get(id ID) *T {
	if p, found := x.seek(id); found {
		return &x.at(p).val
	}
	return nil
}

// last returns the greatest ID. The index must not be empty.
func (x *index[T]) last() ID {
	b := x.blocks[len(x.blocks)-1]
	return b[len(b)-1].id
}

// before returns the greatest ID that is less than id, if there is one.
func (x *index[T]) before(id ID) (previous ID, found bool) {
	switch p, _ := x.seek(id); {
	case p.offset > 0:
		return x.blocks[p.block][p.offset-1].id, true
	case p.block > 0:
		b := x.blocks[p.block-1]
		return b[len(b)-1].id, true
	}
	return ID{}, false
}

// put sets the value for id.
func (x *index[T]) put(id ID, val T) {
	p, found := x.seek(id)
	if found {
		x.at(p).val = val
		return
	}
	x.n++
	if p.block == len(x.blocks) {
		if p.block--; p.block < 0 || len(x.blocks[p.block]) == maxBlock {
			x.blocks, p = append(x.blocks, nil), indexPos{p.block + 1, 0}
		} else {
			p.offset = len(x.blocks[p.block])
		}
	}
	if b := x.blocks[p.block]; len(b) == maxBlock {
		const half = maxBlock / 2
		x.blocks = slices.Insert(x.blocks, p.block+1, nil)
		x.setBlock(p.block+1, slices.Clone(b[half:]))
		x.blocks[p.block] = b[:half]
		if p.offset > half {
			p = indexPos{p.block + 1, p.offset - half}
		}
	}
	x.setBlock(p.block, slices.Insert(x.blocks[p.block], p.offset, item[T]{id, val}))
}

// drop removes id if it is present.
func (x *index[T]) drop(id ID) {
	p, found := x.seek(id)
	if !found {
		return
	}
	x.n--
	b := slices.Delete(x.blocks[p.block], p.offset, p.offset+1)
	x.blocks[p.block] = b
	switch next := p.block + 1; {
	case len(b) == 0:
		x.deleteBlock(p.block)
	case next < len(x.blocks) && len(b)+len(x.blocks[next]) <= maxBlock/2:
		x.setBlock(p.block, append(b, x.blocks[next]...))
		x.deleteBlock(next)
	}
}

// each calls f with the items whose IDs are at least from, in order, until f returns false. f may modify values but not
// the index itself.
func (x *index[T]) each(from ID, f func(id ID, val *T) bool) {
	p, _ := x.seek(from)
	for i := x.at(p); i != nil && f(i.id, &i.val); i = x.at(p) {
		p = x.after(p)
	}
}
