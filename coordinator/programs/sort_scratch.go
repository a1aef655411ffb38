package programs

import "slices"

const (
	// keptSortRooms is how many rooms a node keeps for the next SORTs, and keptSortBytes
	// about how much memory one may have then.
	maxPooledSortScratch = 2
	maxSortScratchBytes  = 4 << 20
)

// sortRoom is the memory in which a SORT works. It is used again: a SORT of ten thousand
// elements needs a megabyte, and a node with little data would collect its garbage
// after every few of them.
type sortScratch struct {
	elements, found []byte
	at              []int
	order, spare    []sortItem // spare is sortRanked's
}

// sortRooms wait for their next use.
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

// ranks returns order and spare for n elements.
func (r *sortScratch) items(n int) (order, spare []sortItem) {
	r.order, r.spare = slices.Grow(r.order[:0], n), slices.Grow(r.spare[:0], n)
	return r.order[:n], r.spare[:n]
}
