package peer

// requestRing holds a connection's in-flight requests in the order in which they were sent. It is a ring buffer,
// because most replies arrive in that order.
type requestRing struct {
	ring  []pendingRequest // the length is a power of two
	first uint64           // ID of the oldest in-flight request
	next  uint64           // ID of the next request
}

type pendingRequest struct {
	handler ReplyHandler
	ticket  uint64
}

// initialRingSize is the initial capacity of a requestRing.
const initialRingSize = 64

// maxInFlight is the maximum number of in-flight requests on one connection.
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

// remove removes and returns the request with the given ID. It returns false if there is none.
func (r *requestRing) remove(id uint64) (pendingRequest, bool) {
	if id-r.first >= r.next-r.first {
		return pendingRequest{}, false
	}
	entry := &r.ring[id%uint64(len(r.ring))]
	q := *entry
	*entry = pendingRequest{}
	for r.first != r.next && r.ring[r.first%uint64(len(r.ring))].handler == nil {
		r.first++
	}
	return q, q.handler != nil
}

// unansweredRequest is a request, with its ID, that was still in flight when its connection closed.
type unansweredRequest struct {
	pendingRequest
	id uint64
}

// drain removes and returns all requests, oldest first.
func (r *requestRing) drain() (unanswered []unansweredRequest) {
	for ; r.first != r.next; r.first++ {
		if q := r.ring[r.first%uint64(len(r.ring))]; q.handler != nil {
			unanswered = append(unanswered, unansweredRequest{q, r.first})
		}
	}
	r.ring = nil
	r.first, r.next = 0, 0
	return unanswered
}
