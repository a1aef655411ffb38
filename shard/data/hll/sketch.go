package hll

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

const (
	indexBits = 14
	registers = 1 << indexBits
	hashBits  = 64 - indexBits // of the hash, in which zeros are counted
	maxCount  = hashBits + 1

	headerSize = 16
	encodingAt = 4
	countAt    = 8
	staleAt    = 15 // the highest byte of the count
	staleBit   = 0x80

	dense  = 0
	sparse = 1

	// DenseSize is the length of a dense sketch in bytes.
	DenseSize = headerSize + registers*6/8
)

// ErrCorrupted says that a sparse sketch does not have 16,384 registers.
var ErrCorrupted = errors.New("hll: corrupted sketch")

// New returns an empty sketch. Its count is 0 and up to date.
func New() []byte {
	h := make([]byte, headerSize, headerSize+8)
	copy(h, "HYLL")
	h[encodingAt] = sparse
	return appendZeros(h, registers)
}

// Valid tells whether h may be a sketch: its header is one, and a dense one has its length. The functions of this
// package take no other.
func Valid(h []byte) bool {
	return len(h) >= headerSize && string(h[:4]) == "HYLL" &&
		(h[encodingAt] == sparse || h[encodingAt] == dense && len(h) == DenseSize)
}

// IsDense tells how the sketch is encoded.
func IsDense(h []byte) bool { return h[encodingAt] == dense }

// Cached returns the count that the sketch has kept, if that is up to date.
func CachedCount(h []byte) (n int64, ok bool) {
	return int64(binary.LittleEndian.Uint64(h[countAt:])), h[staleAt]&staleBit == 0
}

// The bytes of a sketch that hold its count.
const (
	CacheFrom = countAt
	CacheTo   = countAt + 8
)

// Cache keeps the count in the sketch.
func SetCachedCount(h []byte, n int64) { binary.LittleEndian.PutUint64(h[countAt:], uint64(n)) }

// Stale says that the count which the sketch has kept is out of date.
func InvalidateCount(h []byte) { h[staleAt] |= staleBit }

// Place returns the register that an element belongs to, and the least value that this has with it.
func RegisterFor(element []byte) (index int, value uint8) {
	h := hash(element)
	return int(h & (registers - 1)), uint8(bits.TrailingZeros64(h>>indexBits|1<<hashBits)) + 1
}

// hash is MurmurHash64A with Redis's seed.
func hash(b []byte) uint64 {
	const m, r, seed = 0xc6a4a7935bd1e995, 47, 0xadc83b19
	h := seed ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		k ^= k >> r
		h = (h ^ k*m) * m
	}
	if len(b) > 0 {
		for i, c := range b {
			h ^= uint64(c) << (8 * i)
		}
		h *= m
	}
	h ^= h >> r
	h *= m
	return h ^ h>>r
}
