package keyspace

import (
	"bytes"
	"hash/maphash"
)

// nameQueue is a FIFO queue of distinct names. Every change to an element of a large value adds a name, so the queue
// must be cheap: it has no per-name pointers, and no index while it is small. The zero value is an empty queue.
type nameQueue struct {
	text []byte // all names, including those already popped
	ends []int  // end offset of each name in text
	head int
	// index is an open-addressing hash table of 1-based indexes into ends. It is nil for up to maxUnindexedNames names.
	index []uint32
}

const (
	maxUnindexedNames = 8
	// maxReusedQueueBytes is the largest text buffer that an empty queue keeps for reuse.
	maxReusedQueueBytes = 512
)

// namesSeed prevents clients from choosing names that collide. It does not affect the order of the queue.
var namesSeed = maphash.MakeSeed()

func (q *nameQueue) len() int { return len(q.ends) - q.head }

func (q *nameQueue) at(i int) []byte {
	from := 0
	if i > 0 {
		from = q.ends[i-1]
	}
	return q.text[from:q.ends[i]:q.ends[i]]
}

// find reports whether name is in the queue. If it is not and there is an index, find also returns a free slot for it.
func (q *nameQueue) find(name []byte) (slot *uint32, found bool) {
	if q.index == nil {
		for i := q.head; i < len(q.ends) && !found; i++ {
			found = bytes.Equal(q.at(i), name)
		}
		return nil, found
	}
	for at := maphash.Bytes(namesSeed, name); ; at++ {
		slot = &q.index[at&uint64(len(q.index)-1)]
		if i := int(*slot) - 1; i < 0 || i >= q.head && bytes.Equal(q.at(i), name) {
			return slot, i >= 0
		}
	}
}

func (q *nameQueue) has(name []byte) bool {
	_, found := q.find(name)
	return found
}

// add appends a copy of name, or returns false if it is already in the queue.
func (q *nameQueue) add(name []byte) bool {
	slot, found := q.find(name)
	if found {
		return false
	}
	q.text = append(q.text, name...)
	q.ends = append(q.ends, len(q.text))
	if slot != nil {
		*slot = uint32(len(q.ends))
	}
	if len(q.ends) > max(maxUnindexedNames, len(q.index)/2) {
		q.rebuild()
	}
	return true
}

// rebuild drops the popped names and builds an index with enough capacity for the queue to double.
func (q *nameQueue) rebuild() {
	if q.head > 0 {
		from := q.ends[q.head-1]
		q.text = bytes.Clone(q.text[from:])
		q.ends, q.head = q.ends[:copy(q.ends, q.ends[q.head:])], 0
		for i := range q.ends {
			q.ends[i] -= from
		}
	}
	size := 4 * maxUnindexedNames
	for size < 4*len(q.ends) {
		size *= 2
	}
	q.index = make([]uint32, size)
	for i := range q.ends {
		slot, _ := q.find(q.at(i))
		*slot = uint32(i + 1)
	}
}

// pop removes and returns the first name, which is valid until the next add. The queue must not be empty.
func (q *nameQueue) pop() []byte {
	name := q.at(q.head)
	if q.head++; q.head == len(q.ends) {
		q.clear()
	}
	return name
}

// clear empties the queue.
func (q *nameQueue) clear() {
	if cap(q.text) > maxReusedQueueBytes || cap(q.ends) > maxReusedQueueBytes/8 {
		*q = nameQueue{}
		return
	}
	*q = nameQueue{text: q.text[:0], ends: q.ends[:0]}
}
