package glob

import "math/bits"

// directSteps controls when search switches from naive matching to shiftAnd: once it has read more than directSteps
// segment bytes, plus two for each position tried. The value approximates the cost of building shiftAnd's table.
const directSteps = 256

// search returns the end of the segment's leftmost match in s, or -1 if there is none. n is the number of elements in
// the segment.
func search(segment []byte, n int, s []byte, nocase bool) (end int) {
	steps := 0
	for i := 0; i+n <= len(s); i++ {
		read, _, ok := matchSegment(segment, s[i:], nocase)
		if ok {
			return i + n
		}
		if steps += read; steps > directSteps+2*i && n <= MaxSegment {
			if end = shiftAnd(segment, n, s[i:], nocase); end < 0 {
				return -1
			}
			return i + end
		}
	}
	return -1
}

// shiftAnd implements search with the bit-parallel Shift-And algorithm, for at most MaxSegment elements. Bit j of the
// state is set if the first j+1 elements match the most recently read bytes.
func shiftAnd(segment []byte, n int, s []byte, nocase bool) (end int) {
	// Bit j of masks[c] is set if element j matches c. The table is built in two passes. The first marks only the bytes
	// c whose result differs from that of c-1, so that a wide class costs no more than a single byte. The second
	// accumulates those differences.
	var masks [256][MaxSegment / 64]uint64
	for j, p := 0, 0; j < n; j++ {
		var set byteSet
		set, p = elementSet(segment, p, nocase)
		carry := uint64(0)
		for w, word := range set {
			for edges := word ^ (word<<1 | carry); edges != 0; edges &= edges - 1 {
				masks[64*w+bits.TrailingZeros64(edges)][j/64] ^= 1 << (j % 64)
			}
			carry = word >> 63
		}
	}
	var words [MaxSegment / 64]uint64
	state := words[:(n+63)/64]
	for c := 1; c < len(masks); c++ {
		for w := range state {
			masks[c][w] ^= masks[c-1][w]
		}
	}
	last := uint64(1) << ((n - 1) % 64)
	for i, c := range s {
		mask, carry := masks[c][:len(state)], uint64(1)
		for w, word := range state {
			state[w], carry = (word<<1|carry)&mask[w], word>>63
		}
		if state[len(state)-1]&last != 0 {
			return i + 1
		}
	}
	return -1
}

// byteSet is a bit set of byte values.
type byteSet [4]uint64

// add adds the bytes in a range, which is empty if from is greater than to.
func (s *byteSet) add(from, to int) {
	for ; from <= to; from = from&^63 + 64 {
		s[from/64] |= ^uint64(0) << (from % 64) & (^uint64(0) >> (63 - min(to-from&^63, 63)))
	}
}

// addRange adds the bytes that inRange accepts. With nocase, letters are added only in lower case.
func (s *byteSet) addRange(from, to byte, nocase bool) {
	if int8(from) > int8(to) {
		from, to = to, from
	}
	if nocase {
		from, to = lower(from), lower(to)
	}
	low, high := int(int8(from)), int(int8(to))
	s.add(max(low, 0), high)
	s.add(low+256, min(high, -1)+256)
}

// elementSet returns the bytes that matchOne accepts for the element at p, and where the next element starts.
func elementSet(pattern []byte, p int, nocase bool) (set byteSet, next int) {
	next, _ = matchOne(pattern, p, 0, false)
	var escaped byteSet // escaped bytes in a class, which ignore nocase
	negated := false
	switch pattern[p] {
	case '?':
		negated = true
	case '[':
		if p++; p < next && pattern[p] == '^' {
			negated = true
			p++
		}
		for ; p < next && pattern[p] != ']'; p++ {
			switch remaining := len(pattern) - p; {
			case pattern[p] == '\\' && remaining >= 2:
				p++
				escaped.addRange(pattern[p], pattern[p], false)
			case remaining >= 3 && pattern[p+1] == '-':
				set.addRange(pattern[p], pattern[p+2], nocase)
				p += 2
			default:
				set.addRange(pattern[p], pattern[p], nocase)
			}
		}
	default:
		set.addRange(pattern[next-1], pattern[next-1], nocase)
	}
	if nocase {
		const upper = (1<<26 - 1) << ('A' - 64)
		set[1] = set[1]&^upper | set[1]>>('a'-'A')&upper
	}
	for w := range set {
		if set[w] |= escaped[w]; negated {
			set[w] = ^set[w]
		}
	}
	return set, next
}
