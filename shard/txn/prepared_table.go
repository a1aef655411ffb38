package txn

import "slices"

// preparedEntry is an encoded Prepared. It stays encoded because a replica usually needs only the changes.
type preparedEntry struct {
	id      ID
	saga    uint64
	memory  []byte // the buffer that holds the remaining fields
	encoded []byte
	changes []byte
}

// preparedTable holds the transactions that are prepared on a shard. It owns the memory of its entries, and reuses that
// of an entry that has been removed, because every shard and every replica would otherwise allocate a copy of each
// transaction's changes.
type preparedTable struct {
	entries    []preparedEntry // ordered by ID
	spare      [][]byte
	spareBytes int
}

// maxSpareBuffers and maxSpareBytes limit the buffers that a preparedTable keeps for reuse. They suffice for the
// batches that several nodes have in progress at a time.
const (
	maxSpareBuffers = 16
	maxSpareBytes   = 64 << 10
)

// search returns the index at which the entry for id is or belongs.
func (t *preparedTable) search(id ID) (index int, found bool) {
	low, high := 0, len(t.entries)
	for low < high {
		if middle := (low + high) / 2; t.entries[middle].id.Compare(id) < 0 {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < len(t.entries) && t.entries[low].id == id
}

// find returns the entry for id, or nil. The result is valid until the table changes.
func (t *preparedTable) find(id ID) *preparedEntry {
	if i, found := t.search(id); found {
		return &t.entries[i]
	}
	return nil
}

// ids returns the IDs of the entries in order.
func (t *preparedTable) ids() (list []ID) {
	for i := range t.entries {
		list = append(list, t.entries[i].id)
	}
	return list
}

// buffer returns an empty buffer for an entry of about n bytes.
func (t *preparedTable) buffer(n int) []byte {
	if n > maxSpareBytes {
		return make([]byte, 0, n)
	}
	if last := len(t.spare) - 1; last >= 0 {
		b := t.spare[last]
		t.spare[last], t.spare, t.spareBytes = nil, t.spare[:last], t.spareBytes-cap(b)
		if cap(b) >= n {
			return b
		}
	}
	return make([]byte, 0, n+n/4) // The margin lets most entries of a similar size reuse the buffer.
}

// add adds an entry, or replaces the one with the same ID. It takes ownership of memory, in which the encoded Prepared
// starts at the given offset.
func (t *preparedTable) add(memory []byte, offset int) error {
	r := newReader(memory[offset:])
	p := r.preparedHead()
	if r.failed {
		return ErrMalformed
	}
	i, found := t.search(p.ID)
	if !found {
		t.entries = slices.Insert(t.entries, i, preparedEntry{})
	}
	t.entries[i] = preparedEntry{id: p.ID, saga: p.Saga, memory: memory, encoded: memory[offset:], changes: p.Changes}
	return nil
}

// remove removes and returns the entry for id. Its memory stays valid until the next call of buffer.
func (t *preparedTable) remove(id ID) (entry preparedEntry, found bool) {
	i, found := t.search(id)
	if !found {
		return entry, false
	}
	entry = t.entries[i]
	t.entries = slices.Delete(t.entries, i, i+1)
	if size := t.spareBytes + cap(entry.memory); len(t.spare) < maxSpareBuffers && size <= maxSpareBytes {
		t.spare, t.spareBytes = append(t.spare, entry.memory[:0]), size
	}
	return entry, true
}
