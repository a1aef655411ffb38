package programs

import "slices"

const (
	// maxPooledSortScratch is the number of scratch buffers that a node keeps for reuse, and maxSortScratchBytes is the
	// approximate size limit of each.
	maxPooledSortScratch = 2
	maxSortScratchBytes  = 4 << 20
)

// sortScratch is the working memory of a SORT. It is pooled because sorting ten thousand elements needs about a
// megabyte, so a node with a small heap would otherwise run the garbage collector every few SORTs.
type sortScratch struct {
	elements, found []byte
	offsets         []int
	order, spare    []sortItem // spare is scratch space for sortByKey
}

// sortScratchPool holds the scratch buffers that are not in use.
var sortScratchPool = make(chan *sortScratch, maxPooledSortScratch)

func getSortScratch() *sortScratch {
	select {
	case s := <-sortScratchPool:
		return s
	default:
		return &sortScratch{}
	}
}

func putSortScratch(s *sortScratch) {
	const bytesPerElement = 8 + 2*16
	if cap(s.elements)+cap(s.found)+max(cap(s.offsets), cap(s.order))*bytesPerElement > maxSortScratchBytes {
		return
	}
	select {
	case sortScratchPool <- s:
	default:
	}
}

// items returns order and spare, resized to n elements.
func (s *sortScratch) items(n int) (order, spare []sortItem) {
	s.order, s.spare = slices.Grow(s.order[:0], n), slices.Grow(s.spare[:0], n)
	return s.order[:n], s.spare[:n]
}
