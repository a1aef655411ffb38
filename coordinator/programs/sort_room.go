package programs

import "slices"

const (
	// keptSortRooms is how many rooms a node keeps for the next SORTs, and keptSortBytes
	// about how much memory one may have then.
	keptSortRooms = 2
	keptSortBytes = 4 << 20
)

// sortRoom is the memory in which a SORT works. It is used again: a SORT of ten thousand
// elements needs a megabyte, and a node with little data would collect its garbage
// after every few of them.
type sortRoom struct {
	elements, found []byte
	at              []int
	order, spare    []ranked // spare is sortRanked's
}

// sortRooms wait for their next use.
var sortRooms = make(chan *sortRoom, keptSortRooms)

func takeSortRoom() *sortRoom {
	select {
	case r := <-sortRooms:
		return r
	default:
		return &sortRoom{}
	}
}

func keepSortRoom(r *sortRoom) {
	const perElement = 8 + 2*16
	if cap(r.elements)+cap(r.found)+max(cap(r.at), cap(r.order))*perElement > keptSortBytes {
		return
	}
	select {
	case sortRooms <- r:
	default:
	}
}

// ranks returns order and spare for n elements.
func (r *sortRoom) ranks(n int) (order, spare []ranked) {
	r.order, r.spare = slices.Grow(r.order[:0], n), slices.Grow(r.spare[:0], n)
	return r.order[:n], r.spare[:n]
}
