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
	at              []int
	order, spare    []sortItem // spare is scratch space for sortByKey
}

// sortScratchPool holds the scratch buffers that are not in use.
var sortScratchPool = make(chan *sortScratch, maxPooledSortScratch)

func getSortScratch() *sortScratch {
	select {
	case r := <-sortScratchPool:
		return r
	default:
		return &sortScratch{}
	}
}

func putSortScratch(r *sortScratch) {
	const perElement = 8 + 2*16
	if cap(r.elements)+cap(r.found)+max(cap(r.at), cap(r.order))*perElement > maxSortScratchBytes {
		return
	}
	select {
	case sortScratchPool <- r:
	default:
	}
}

// items returns order and spare, resized to n elements.
func (r *sortScratch) items(n int) (order, spare []sortItem) {
	r.order, r.spare = slices.Grow(r.order[:0], n), slices.Grow(r.spare[:0], n)
	return r.order[:n], r.spare[:n]
}
