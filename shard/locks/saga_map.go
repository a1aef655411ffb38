package locks

import (
	"iter"
	"maps"
	"slices"
)

// inlineSagas is the number of sagas that a SagaMap stores inline. It covers the batches that three busy nodes have on
// a shard at a time.
const inlineSagas = 8

// SagaMap maps nonzero saga IDs to values. The zero value is an empty map. The first few entries are stored inline,
// because lookups in plain Go maps took an eighth of a node's CPU time when sagas visited many shards.
type SagaMap[ID ~uint64, V any] struct {
	ids      [inlineSagas]ID // 0 marks a free entry
	values   [inlineSagas]*V
	len      int
	spilled  int // the length of overflow, which would take a cache miss to read
	overflow map[ID]*V
}

// Len returns the number of sagas.
func (m *SagaMap[ID, V]) Len() int { return m.len }

func (m *SagaMap[ID, V]) index(id ID) int { return slices.Index(m.ids[:], id) }

// Get returns the value for a saga, or nil.
func (m *SagaMap[ID, V]) Get(id ID) *V {
	if i := m.index(id); i >= 0 {
		return m.values[i]
	}
	if m.spilled == 0 {
		return nil
	}
	return m.overflow[id]
}

// Put sets the value for a saga. v must not be nil.
func (m *SagaMap[ID, V]) Put(id ID, v *V) {
	m.Delete(id)
	m.len++
	if i := m.index(0); i >= 0 {
		m.ids[i], m.values[i] = id, v
		return
	}
	if m.overflow == nil {
		m.overflow = map[ID]*V{}
	}
	m.overflow[id] = v
	m.spilled++
}

// Delete removes a saga, if it is present.
func (m *SagaMap[ID, V]) Delete(id ID) {
	if m.Get(id) == nil {
		return
	}
	m.len--
	if i := m.index(id); i >= 0 {
		m.ids[i], m.values[i] = 0, nil
		return
	}
	delete(m.overflow, id)
	m.spilled--
}

// All iterates over the sagas, in no particular order.
func (m *SagaMap[ID, V]) All() iter.Seq2[ID, *V] {
	return func(yield func(ID, *V) bool) {
		for i := range m.ids {
			if m.ids[i] != 0 && !yield(m.ids[i], m.values[i]) {
				return
			}
		}
		maps.All(m.overflow)(yield)
	}
}
