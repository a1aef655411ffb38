package bitwise

import (
	"crypto/subtle"
	"encoding/binary"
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
