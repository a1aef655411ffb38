package programs

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
)

// sortItem pairs an element with an 8-byte prefix of its sort weight. That prefix is the sort key, not a Redis key.
// Items are ordered by it, and only ties need a full comparison.
type sortItem struct {
	key     uint64
	element uint32
}

// rank sorts the elements, guaranteeing the final order only for positions [from, end). It fetches the BY weights and,
// if singleRound is set, the values of the GET lookups. It returns false if a numeric sort encounters a weight that is
// not a number.
func (s *sorter) rank(from, end int, gets []*sortLookup, singleRound bool) bool {
	n := len(s.offsets)
	order, spare := s.scratch.items(n)
	s.order = order
	weights := make([][]byte, 0)
	if s.alpha && s.by != nil {
		s.t.Reserve(n * sortWeightBytes)
		weights = make([][]byte, n)
	}
	ok := true
	setWeight := func(element int, weight []byte) {
		item := &s.order[element]
		item.element = uint32(element)
		if !s.alpha {
			score, isNumber := sortScore(weight)
			ok = ok && isNumber
			item.key = scoreKey(score)
		} else {
			if weight != nil && s.store == nil {
				weight = trimAtNUL(weight) // Redis uses strcoll, which stops at NUL
			}
			item.key = textKey(weight)
			if s.by != nil {
				weights[element] = weight
			}
		}
		if s.desc {
			item.key = ^item.key
		}
	}
	if s.by == nil {
		for i := range n {
			setWeight(i, s.text(i))
		}
	} else {
		s.fetchWeights(setWeight, gets, singleRound)
	}
	if !ok {
		return false
	}
	sortByKey(s.order, spare)
	s.breakTies(from, end, weights)
	return true
}

// fetchWeights calls setWeight with the BY weight of each element.
func (s *sorter) fetchWeights(setWeight func(element int, weight []byte), gets []*sortLookup, singleRound bool) {
	by := []sortPattern{*s.by}
	if singleRound {
		plan := planLookups(gets, by)
		s.fetch(plan, len(s.offsets), func(i int) int { return i })
		for i := range s.offsets {
			weight, _ := by[0].lookup.value(&s.found, i, by[0].fieldIndex)
			setWeight(i, weight)
		}
		return
	}
	plan := planLookups(nil, by)
	for from := 0; from < len(s.offsets); from += sortChunk {
		if from > 0 {
			s.charge(sortChunk, len(s.found.Buf)) // the weights of the previous round
		}
		n := min(sortChunk, len(s.offsets)-from)
		s.fetch(plan, n, func(i int) int { return from + i })
		if s.alpha {
			s.t.Reserve(len(s.found.Buf))
		}
		for i := range n {
			weight, _ := plan[0].value(&s.found, i, 0)
			setWeight(from+i, weight)
		}
	}
}

// breakTies orders the elements whose sort keys are equal, as far as they affect positions [from, end).
func (s *sorter) breakTies(from, end int, weights [][]byte) {
	compare := func(a, b sortItem) int {
		c := 0
		switch {
		case !s.alpha:
			c = bytes.Compare(s.text(int(a.element)), s.text(int(b.element)))
		case s.by == nil && s.store == nil:
			c = bytes.Compare(trimAtNUL(s.text(int(a.element))), trimAtNUL(s.text(int(b.element))))
		case s.by == nil:
			c = bytes.Compare(s.text(int(a.element)), s.text(int(b.element)))
		default:
			c = compareWeights(weights[a.element], weights[b.element])
		}
		if s.desc {
			c = -c
		}
		return cmp.Or(c, cmp.Compare(a.element, b.element))
	}
	for first := 0; first < end; {
		next := first + 1
		for next < len(s.order) && s.order[next].key == s.order[first].key {
			next++
		}
		if next > from && next-first > 1 {
			slices.SortFunc(s.order[first:next], compare)
		}
		first = next
	}
}

// compareWeights compares two weights. A missing weight sorts before an empty one.
func compareWeights(a, b []byte) int {
	if a == nil || b == nil {
		return cmp.Compare(btoi(a != nil), btoi(b != nil))
	}
	return bytes.Compare(a, b)
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// sortScore parses the number that an element is sorted by. b is nil if the key of a BY pattern is missing.
func sortScore(b []byte) (score float64, ok bool) {
	if b == nil {
		return 0, true
	}
	if n, isInt := num.ParseInt(b); isInt {
		return float64(n), true
	}
	return num.ParseFloat(b)
}

// scoreKey maps a score to an integer key that sorts in the same order.
func scoreKey(score float64) uint64 {
	bits := math.Float64bits(score + 0) // adding 0 turns -0 into +0
	if bits>>63 != 0 {
		return ^bits
	}
	return bits | 1<<63
}

// textKey returns the first 8 bytes of text as a big-endian key.
func textKey(text []byte) uint64 {
	var first [8]byte
	copy(first[:], text)
	return binary.BigEndian.Uint64(first[:])
}

// minRadixSort is the smallest number of items for which sortByKey uses radix sort.
const minRadixSort = 256

// sortByKey sorts list by key, using spare as scratch space of the same length. The sort is not stable.
func sortByKey(list, spare []sortItem) {
	if len(list) < minRadixSort {
		slices.SortFunc(list, func(a, b sortItem) int { return cmp.Compare(a.key, b.key) })
		return
	}
	var counts [8][256]uint32
	for i := range list {
		for digit, key := 0, list[i].key; digit < 8; digit, key = digit+1, key>>8 {
			counts[digit][byte(key)]++
		}
	}
	from, to := list, spare
	for digit := range counts {
		count, shift := &counts[digit], 8*digit
		if count[byte(from[0].key>>shift)] == uint32(len(list)) {
			continue // all keys have the same digit
		}
		at := uint32(0)
		for i, n := range count {
			count[i], at = at, at+n
		}
		for _, item := range from {
			next := &count[byte(item.key>>shift)]
			to[*next] = item
			*next++
		}
		from, to = to, from
	}
	if &from[0] != &list[0] {
		copy(list, from)
	}
}
