package bitwise

import (
	"crypto/subtle"
	"encoding/binary"
	"math"
	"math/bits"
)

// And sets dst[i] to a[i] & b[i].
func And(dst, a, b []byte) {
	a, b = a[:len(dst):len(a)], b[:len(dst):len(b)]
	i, le := andVectors(dst, a, b), binary.LittleEndian
	for ; i+8 <= len(dst); i += 8 {
		le.PutUint64(dst[i:], le.Uint64(a[i:])&le.Uint64(b[i:]))
	}
	for ; i < len(dst); i++ {
		dst[i] = a[i] & b[i]
	}
}

// Or sets dst[i] to a[i] | b[i].
func Or(dst, a, b []byte) {
	a, b = a[:len(dst):len(a)], b[:len(dst):len(b)]
	i, le := orVectors(dst, a, b), binary.LittleEndian
	for ; i+8 <= len(dst); i += 8 {
		le.PutUint64(dst[i:], le.Uint64(a[i:])|le.Uint64(b[i:]))
	}
	for ; i < len(dst); i++ {
		dst[i] = a[i] | b[i]
	}
}

// AndNot sets dst[i] to a[i] &^ b[i].
func AndNot(dst, a, b []byte) {
	a, b = a[:len(dst):len(a)], b[:len(dst):len(b)]
	i, le := andNotVectors(dst, a, b), binary.LittleEndian
	for ; i+8 <= len(dst); i += 8 {
		le.PutUint64(dst[i:], le.Uint64(a[i:])&^le.Uint64(b[i:]))
	}
	for ; i < len(dst); i++ {
		dst[i] = a[i] &^ b[i]
	}
}

// Xor sets dst[i] to a[i] ^ b[i].
func Xor(dst, a, b []byte) { subtle.XORBytes(dst, a[:len(dst):len(a)], b[:len(dst):len(b)]) }

// Count returns the number of set bits in s.
func Count(s []byte) int {
	n, counted := countVectors(s)
	le := binary.LittleEndian
	for s = s[counted:]; len(s) >= 32; s = s[32:] {
		n += bits.OnesCount64(le.Uint64(s)) + bits.OnesCount64(le.Uint64(s[8:])) +
			bits.OnesCount64(le.Uint64(s[16:])) + bits.OnesCount64(le.Uint64(s[24:]))
	}
	for ; len(s) >= 8; s = s[8:] {
		n += bits.OnesCount64(le.Uint64(s))
	}
	for _, b := range s {
		n += bits.OnesCount8(b)
	}
	return n
}

// Span returns the number of bytes at the start of s that equal b.
func Span(s []byte, b byte) int {
	i, word := spanVectors(s, b), uint64(b)*(math.MaxUint64/math.MaxUint8)
	for ; i+8 <= len(s); i += 8 {
		if x := binary.LittleEndian.Uint64(s[i:]) ^ word; x != 0 {
			return i + bits.TrailingZeros64(x)/8
		}
	}
	for i < len(s) && s[i] == b {
		i++
	}
	return i
}
