package locks

import (
	"iter"
	"maps"
	"slices"
)

// fewSagas is how many sagas a shard usually has at a time.
const fewSagas = 4

// BySaga maps identities of sagas, which are not 0, to values. Its zero value is empty. It keeps the first few in one cache line of its
// own memory: with Go's maps, the visits of a saga to many shards took an eighth of a node's time.
type BySaga[ID ~uint64, V any] struct {
	ids    [fewSagas]ID // 0: free
	values [fewSagas]*V
	len    int
	more   map[ID]*V
}

// Len returns the number of sagas.
func (m *BySaga[ID, V]) Len() int { return m.len }

func (m *BySaga[ID, V]) index(id ID) int { return slices.Index(m.ids[:], id) }

// Get returns the value of a saga, nil if it has none.
func (m *BySaga[ID, V]) Get(id ID) *V {
	if i := m.index(id); i >= 0 {
		return m.values[i]
	}
	return m.more[id]
}

// Put sets the value of a saga, which must not be nil.
func (m *BySaga[ID, V]) Put(id ID, v *V) {
	m.Delete(id)
	m.len++
	if i := m.index(0); i >= 0 {
		m.ids[i], m.values[i] = id, v
		return
	}
	if m.more == nil {
		m.more = map[ID]*V{}
	}
	m.more[id] = v
}

// Delete removes a saga, if it is there.
func (m *BySaga[ID, V]) Delete(id ID) {
	if m.Get(id) == nil {
		return
	}
	m.len--
	if i := m.index(id); i >= 0 {
		m.ids[i], m.values[i] = 0, nil
		return
	}
	delete(m.more, id)
}

// All iterates over the sagas, in no particular order.
func (m *BySaga[ID, V]) All() iter.Seq2[ID, *V] {
	return func(yield func(ID, *V) bool) {
		for i := range m.ids {
			if m.ids[i] != 0 && !yield(m.ids[i], m.values[i]) {
				return
			}
		}
		maps.All(m.more)(yield)
	}
}
