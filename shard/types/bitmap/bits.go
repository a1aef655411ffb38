package bitmap

import (
	"encoding/binary"
	"math/bits"

	"github.com/troupedb/troupe/shard/data/bitwise"
)

// scanBlock limits the number of bytes that are passed to package bitwise at a time, because the Go scheduler cannot
// preempt its functions.
const scanBlock = 256 << 10

// countBits counts the set bits of s in the bit range [from, to).
func countBits(s []byte, from, to int64) int64 {
	if from >= to {
		return 0
	}
	first, last := from>>3, (to-1)>>3
	// Count whole bytes, because that keeps the start of the string aligned, and subtract the bits outside the range.
	n := -int64(bits.OnesCount8(s[first]>>(8-from&7)) + bits.OnesCount8(s[last]<<(1+(to-1)&7)))
	for i := first; i <= last; i += scanBlock {
		n += int64(bitwise.Count(s[i:min(i+scanBlock, last+1)]))
	}
	return n
}

// findBit returns the position of the first bit in [from, to) that has the wanted value, which is 1 if wantSet is true
// and 0 otherwise. It returns -1 if there is no such bit.
func findBit(s []byte, from, to int64, wantSet bool) int64 {
	if from >= to {
		return -1
	}
	flip := byte(0) // XOR mask that turns the wanted bit into a 1
	if !wantSet {
		flip = 0xFF
	}
	i := from >> 3
	pos := int64(-1)
	if b := (s[i] ^ flip) & (0xFF >> (from & 7)); b != 0 {
		pos = i<<3 + int64(bits.LeadingZeros8(b))
	} else if n := firstDifferent(s[i+1:(to+7)>>3], flip); n >= 0 {
		i += 1 + n
		pos = i<<3 + int64(bits.LeadingZeros8(s[i]^flip))
	}
	if pos >= to {
		return -1
	}
	return pos
}

// firstDifferent returns the index of the first byte of s that is not b, or -1.
func firstDifferent(s []byte, b byte) int64 {
	for from := 0; from < len(s); from += scanBlock {
		block := s[from:min(from+scanBlock, len(s))]
		if n := bitwise.Span(block, b); n < len(block) {
			return int64(from + n)
		}
	}
	return -1
}

// readBits returns the n ≤ 64 bits starting at bit offset pos as an unsigned integer, most significant bit first. Bits
// past the end of s are zero.
func readBits(s []byte, pos int64, n uint) uint64 {
	var window [9]byte
	if i := pos >> 3; i < int64(len(s)) {
		copy(window[:], s[i:])
	}
	shift := uint(pos & 7)
	word := binary.BigEndian.Uint64(window[:])<<shift | uint64(window[8])>>(8-shift)
	return word >> (64 - n)
}

// writeBits writes the low n ≤ 64 bits of v to s at bit offset pos. s must be long enough.
func writeBits(s []byte, pos int64, n uint, v uint64) {
	for n > 0 {
		i, bitInByte := pos>>3, uint(pos&7)
		count := min(8-bitInByte, n)
		shift := 8 - bitInByte - count
		mask := byte(1<<count-1) << shift
		s[i] = s[i]&^mask | byte(v>>(n-count))<<shift&mask
		pos += int64(count)
		n -= count
	}
}
