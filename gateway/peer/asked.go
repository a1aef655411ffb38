package peer

// asked are the requests of a stream that are in flight, in the order in which they were sent. It is a
// ring, as most answers arrive in that order.
type requestRing struct {
	ring  []question // a power of two
	first uint64     // identity of the oldest
	next  uint64     // identity of the next
}

type question struct {
	asker  Asker
	ticket uint64
}

// firstRing is the first size of the ring.
const firstRing = 64

// maxAsked is how many requests may be in flight on one stream.
const maxAsked = 1 << 16

func (a *requestRing) len() int { return int(a.next - a.first) }

func (a *requestRing) add(asker Asker, ticket uint64) (id uint64) {
	if a.len() == len(a.ring) {
		grown := make([]question, max(firstRing, 2*len(a.ring)))
		for i := a.first; i != a.next; i++ {
			grown[i%uint64(len(grown))] = a.ring[i%uint64(len(a.ring))]
		}
		a.ring = grown
	}
	id = a.next
	a.ring[id%uint64(len(a.ring))] = question{asker, ticket}
	a.next++
	return id
}

// take removes a question; false if there is none with this identity.
func (a *requestRing) take(id uint64) (question, bool) {
	if id-a.first >= a.next-a.first {
		return question{}, false
	}
	at := &a.ring[id%uint64(len(a.ring))]
	q := *at
	*at = question{}
	for a.first != a.next && a.ring[a.first%uint64(len(a.ring))].asker == nil {
		a.first++
	}
	return q, q.asker != nil
}

// open is a question without an answer.
type open struct {
	question
	id uint64
}

// all removes and returns all questions, the oldest first.
func (a *requestRing) all() (left []open) {
	for ; a.first != a.next; a.first++ {
		if q := a.ring[a.first%uint64(len(a.ring))]; q.asker != nil {
			left = append(left, open{q, a.first})
		}
	}
	a.ring = nil
	a.first, a.next = 0, 0
	return left
}
