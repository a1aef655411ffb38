package keyspace

import (
	"bytes"
	"hash/maphash"
)

// names is a queue of distinct names. It has no pointers for each name, and with few names no index, as every change of a
// large value's element adds one. Its zero value is empty.
type nameQueue struct {
	text []byte // all names, also those before head
	ends []int  // of each in text
	head int
	// index has the numbers of all names in ends, from 1 on, by open addressing. It is nil with up to fewNames.
	index []uint32
}

const (
	maxUnindexedNames = 8
	// keptNames is how many bytes of text an empty queue keeps for the next names.
	maxReusedQueueBytes = 512
)

// namesSeed keeps clients from choosing names that collide. It has no effect on the order.
var namesSeed = maphash.MakeSeed()

func (q *nameQueue) len() int { return len(q.ends) - q.head }

func (q *nameQueue) at(i int) []byte {
	from := 0
	if i > 0 {
		from = q.ends[i-1]
	}
	return q.text[from:q.ends[i]:q.ends[i]]
}

// find tells whether a name is in the queue. If not, and there is an index, it returns a free place for it there.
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

// add adds a copy of a name at the end; false: it is in the queue already.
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

// rebuild forgets the names before head, and makes an index with room for as many more as there are.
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

// pop removes the first name, which must exist, and returns it. It is valid until the next add.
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
