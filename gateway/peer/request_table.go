package peer

import (
	"cmp"
	"slices"
)

// requestTable holds a connection's in-flight requests. Its size depends only on how many are unanswered, so a slow
// request does not hold up later ones.
type requestTable struct {
	// list is in order of ID. An answered request has no handler, and stays until its slot is needed. The IDs at the
	// end are therefore consecutive, and most requests are found without a search.
	list       []pendingRequest
	head       int // the index of the oldest unanswered request, or len(list)
	unanswered int
	next       uint64 // the ID of the next request
}

type pendingRequest struct {
	handler    ReplyHandler
	ticket, id uint64
}

func (q pendingRequest) answered() bool { return q.handler == nil }

// initialTableSize is the initial capacity of a requestTable.
const initialTableSize = 64

// maxInFlight is the maximum number of in-flight requests on one connection.
const maxInFlight = 1 << 16

func (t *requestTable) len() int { return t.unanswered }

func (t *requestTable) add(handler ReplyHandler, ticket uint64) (id uint64) {
	if len(t.list) == cap(t.list) {
		t.list, t.head = slices.DeleteFunc(t.list, pendingRequest.answered), 0
		t.list = slices.Grow(t.list, max(initialTableSize, len(t.list)))
	}
	id = t.next
	t.list = append(t.list, pendingRequest{handler, ticket, id})
	t.next++
	t.unanswered++
	return id
}

// search returns the index of the first request whose ID is at least id.
func (t *requestTable) search(id uint64) int {
	if i := uint64(len(t.list)) - (t.next - id); i < uint64(len(t.list)) && t.list[i].id == id {
		return int(i)
	}
	i, _ := slices.BinarySearchFunc(t.list, id, func(q pendingRequest, id uint64) int { return cmp.Compare(q.id, id) })
	return i
}

// remove removes and returns the request with the given ID. It returns false if there is none.
func (t *requestTable) remove(id uint64) (pendingRequest, bool) {
	i := t.search(id)
	if i == len(t.list) || t.list[i].id != id || t.list[i].answered() {
		return pendingRequest{}, false
	}
	q := t.list[i]
	t.list[i].handler = nil
	if t.unanswered--; t.unanswered == 0 {
		t.list, t.head = t.list[:0], 0
	}
	for t.head < len(t.list) && t.list[t.head].answered() {
		t.head++
	}
	return q, true
}

// awaitsAny reports whether any request with an ID in [from, to) is unanswered.
func (t *requestTable) awaitsAny(from, to uint64) bool {
	for i := max(t.head, t.search(from)); i < len(t.list) && t.list[i].id < to; i++ {
		if !t.list[i].answered() {
			return true
		}
	}
	return false
}

// drain removes and returns all requests, oldest first.
func (t *requestTable) drain() []pendingRequest {
	unanswered := slices.DeleteFunc(t.list, pendingRequest.answered)
	*t = requestTable{}
	return unanswered
}
