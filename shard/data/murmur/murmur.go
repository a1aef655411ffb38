// Package murmur implements two variants of Austin Appleby's MurmurHash2. Redis uses them to place items in
// HyperLogLogs, filters and sketches, so they are part of those formats. They do not resist chosen collisions.
package murmur

import "encoding/binary"

// Hash64A returns the 64-bit MurmurHash64A of b, as a little-endian machine computes it.
func Hash64A(b []byte, seed uint64) uint64 {
	const m, r = 0xc6a4a7935bd1e995, 47
	h := seed ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		k ^= k >> r
		h = (h ^ k*m) * m
	}
	if len(b) > 0 {
		h = (h ^ tail(b)) * m
	}
	h ^= h >> r
	h *= m
	return h ^ h>>r
}

// Hash2 returns the 32-bit MurmurHash2 of b, as a little-endian machine computes it.
func Hash2(b []byte, seed uint32) uint32 {
	const m, r = 0x5bd1e995, 24
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * m
		k ^= k >> r
		h = h*m ^ k*m
	}
	if len(b) > 0 {
		h = (h ^ uint32(tail(b))) * m
	}
	h ^= h >> 13
	h *= m
	return h ^ h>>15
}

// tail decodes fewer than eight bytes as a little-endian number.
func tail(b []byte) (n uint64) {
	for i := len(b) - 1; i >= 0; i-- {
		n = n<<8 | uint64(b[i])
	}
	return n
}
