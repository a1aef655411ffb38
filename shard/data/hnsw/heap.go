package hnsw

import "math"

// Match is a node and its distance from a query. Matches are ordered by distance, and then by ID.
type Match int64

func match(id uint32, distance float32) Match {
	return Match(flipNegative(int32(math.Float32bits(distance))))<<32 | Match(id)
}

// flipNegative converts between the bits of a floating-point number and an integer that has the same order.
func flipNegative(bits int32) int32 { return bits ^ bits>>31&math.MaxInt32 }

// ID returns the ID of the node.
func (m Match) ID() uint32 { return uint32(m) }

// Distance returns a result of Space.Distance.
func (m Match) Distance() float32 { return math.Float32frombits(uint32(flipNegative(int32(m >> 32)))) }

// heap is a binary heap whose first element is the largest. It serves as a min-heap if its elements are complemented.
type heap []Match

func (h *heap) push(m Match) {
	s := append(*h, m)
	i := len(s) - 1
	for ; i > 0 && s[(i-1)/2] < m; i = (i - 1) / 2 {
		s[i] = s[(i-1)/2]
	}
	s[i], *h = m, s
}

func (h *heap) pop() Match {
	s, last := *h, len(*h)-1
	top := s[0]
	if *h = s[:last]; last > 0 {
		h.replaceTop(s[last])
	}
	return top
}

func (h *heap) replaceTop(m Match) {
	s, i := *h, 0
	for child := 1; child < len(s); i, child = child, 2*child+1 {
		if child+1 < len(s) && s[child+1] > s[child] {
			child++
		}
		if s[child] <= m {
			break
		}
		s[i] = s[child]
	}
	s[i] = m
}

// idSet is a set of IDs that can be emptied in time proportional to its size.
type idSet struct {
	bits []uint64
	ids  []uint32
}

// reset empties the set.
func (s *idSet) reset() {
	for _, id := range s.ids {
		s.bits[id/64] = 0
	}
	s.ids = s.ids[:0]
}

// grow makes room for the IDs below n.
func (s *idSet) grow(n int) { s.bits = extend(s.bits, (n+63)/64) }

// add adds IDs, and returns a view of those that are new.
func (s *idSet) add(ids ...uint32) []uint32 {
	start := len(s.ids)
	all := append(s.ids, ids...)
	end := start
	for _, id := range ids { // The loop has no branch, because the outcome would be unpredictable.
		word := &s.bits[id/64]
		all[end] = id
		end += int(^*word >> (id % 64) & 1)
		*word |= 1 << (id % 64)
	}
	s.ids = all[:end]
	return all[start:end]
}
