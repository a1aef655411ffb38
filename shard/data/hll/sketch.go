package hll

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/troupedb/troupe/shard/data/murmur"
)

const (
	indexBits = 14
	registers = 1 << indexBits
	hashBits  = 64 - indexBits // hash bits in which zeros are counted
	maxCount  = hashBits + 1
	hashSeed  = 0xadc83b19 // as in Redis

	headerSize = 16
	encodingAt = 4
	countAt    = 8
	staleAt    = 15 // the most significant byte of the cached count
	staleBit   = 0x80

	dense  = 0
	sparse = 1

	// DenseSize is the length of a dense sketch in bytes.
	DenseSize = headerSize + registers*6/8
)

// ErrCorrupted means that the runs of a sparse sketch do not add up to 16,384 registers.
var ErrCorrupted = errors.New("hll: corrupted sketch")

// New returns an empty sketch with a valid cached count of 0.
func New() []byte {
	h := make([]byte, headerSize, headerSize+8)
	copy(h, "HYLL")
	h[encodingAt] = sparse
	return appendZeros(h, registers)
}

// Valid reports whether h has a valid header and, if it is dense, the correct length. All other functions in this
// package require a valid sketch.
func Valid(h []byte) bool {
	return len(h) >= headerSize && string(h[:4]) == "HYLL" &&
		(h[encodingAt] == sparse || h[encodingAt] == dense && len(h) == DenseSize)
}

// IsDense reports whether the sketch uses the dense encoding.
func IsDense(h []byte) bool { return h[encodingAt] == dense }

// CachedCount returns the count cached in the sketch. ok is false if it is stale.
func CachedCount(h []byte) (n int64, ok bool) {
	return int64(binary.LittleEndian.Uint64(h[countAt:])), h[staleAt]&staleBit == 0
}

// The byte range [CacheFrom, CacheTo) of a sketch holds its cached count.
const (
	CacheFrom = countAt
	CacheTo   = countAt + 8
)

// SetCachedCount stores n as the sketch's cached count.
func SetCachedCount(h []byte, n int64) { binary.LittleEndian.PutUint64(h[countAt:], uint64(n)) }

// InvalidateCount marks the sketch's cached count as stale.
func InvalidateCount(h []byte) { h[staleAt] |= staleBit }

// RegisterFor returns the index of the register that an element maps to, and the value that adding the element raises
// the register to.
func RegisterFor(element []byte) (index int, value uint8) {
	h := murmur.Hash64A(element, hashSeed)
	return int(h & (registers - 1)), uint8(bits.TrailingZeros64(h>>indexBits|1<<hashBits)) + 1
}
