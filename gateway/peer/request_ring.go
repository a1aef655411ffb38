package peer

// asked are the requests of a stream that are in flight, in the order in which they were sent. It is a
// ring, as most answers arrive in that order.
type requestRing struct {
	ring  []pendingRequest // a power of two
	first uint64           // identity of the oldest
	next  uint64           // identity of the next
}

type pendingRequest struct {
	handler ReplyHandler
	ticket  uint64
}

// firstRing is the first size of the ring.
const initialRingSize = 64

// maxAsked is how many requests may be in flight on one stream.
const maxInFlight = 1 << 16

func (r *requestRing) len() int { return int(r.next - r.first) }

func (r *requestRing) add(handler ReplyHandler, ticket uint64) (id uint64) {
	if r.len() == len(r.ring) {
		grown := make([]pendingRequest, max(initialRingSize, 2*len(r.ring)))
		for i := r.first; i != r.next; i++ {
			grown[i%uint64(len(grown))] = r.ring[i%uint64(len(r.ring))]
		}
		r.ring = grown
	}
	id = r.next
	r.ring[id%uint64(len(r.ring))] = pendingRequest{handler, ticket}
	r.next++
	return id
}

// take removes a question; false if there is none with this identity.
func (r *requestRing) remove(id uint64) (pendingRequest, bool) {
	if id-r.first >= r.next-r.first {
		return pendingRequest{}, false
	}
	at := &r.ring[id%uint64(len(r.ring))]
	q := *at
	*at = pendingRequest{}
	for r.first != r.next && r.ring[r.first%uint64(len(r.ring))].handler == nil {
		r.first++
	}
	return q, q.handler != nil
}

// open is a question without an answer.
type unansweredRequest struct {
	pendingRequest
	id uint64
}

// all removes and returns all questions, the oldest first.
func (r *requestRing) drain() (left []unansweredRequest) {
	for ; r.first != r.next; r.first++ {
		if q := r.ring[r.first%uint64(len(r.ring))]; q.handler != nil {
			left = append(left, unansweredRequest{q, r.first})
		}
	}
	r.ring = nil
	r.first, r.next = 0, 0
	return left
}
