// Package countmin implements the count-min sketch of Cormode and Muthukrishnan in one byte string.
//
// A sketch is a table of counters. An item has one counter in each row, and the lowest of those estimates its count.
// The estimate is never too low. The table is that of RedisBloom, bit for bit.
package countmin

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/murmur"
)

// A sketch consists of a header and the counters, row by row. All numbers are little-endian.
const (
	widthAt      = 0 // uint32
	depthAt      = 4 // uint32
	totalAt      = 8 // uint64
	HeaderBytes  = 16
	CounterBytes = 4
)

// MaxCount is the value at which a counter stays once it has overflowed.
const MaxCount = math.MaxUint32

// maxBytes keeps both dimensions within 32 bits.
const maxBytes = math.MaxInt32

var le = binary.LittleEndian

// Sketch is an encoded sketch. Width, Depth and Total need only its header.
type Sketch []byte

// Size returns the size of a sketch in bytes. ok is false if there can be no sketch with those dimensions.
func Size(width, depth uint64) (size int, ok bool) {
	if width == 0 || depth == 0 || width > (maxBytes-HeaderBytes)/CounterBytes/depth {
		return 0, false
	}
	return HeaderBytes + int(width*depth)*CounterBytes, true
}

// Header returns the header of a sketch whose dimensions Size accepts. The rest of an empty sketch is zeros.
func Header(width, depth, total uint64) []byte {
	b := make([]byte, HeaderBytes)
	le.PutUint32(b[widthAt:], uint32(width))
	le.PutUint32(b[depthAt:], uint32(depth))
	le.PutUint64(b[totalAt:], total)
	return b
}

// Valid reports whether b is a sketch.
func Valid(b []byte) bool {
	if len(b) < HeaderBytes {
		return false
	}
	size, ok := Size(Sketch(b).Width(), Sketch(b).Depth())
	return ok && len(b) == size
}

// Width returns the number of counters in a row.
func (s Sketch) Width() uint64 { return uint64(le.Uint32(s[widthAt:])) }

// Depth returns the number of rows.
func (s Sketch) Depth() uint64 { return uint64(le.Uint32(s[depthAt:])) }

// Total returns the sum of all increments, modulo 2^64.
func (s Sketch) Total() uint64 { return le.Uint64(s[totalAt:]) }

// counterAt returns the offset of an item's counter in a row.
func (s Sketch) counterAt(item []byte, row uint32) int {
	width := uint32(s.Width())
	return HeaderBytes + int(row*width+murmur.Hash2(item, row)%width)*CounterBytes
}

// Count returns the estimated count of an item.
func (s Sketch) Count(item []byte) uint32 {
	count := uint32(MaxCount)
	for row := range uint32(s.Depth()) {
		count = min(count, le.Uint32(s[s.counterAt(item, row):]))
	}
	return count
}

// Value holds a sketch that can be changed.
type Value interface {
	// Bytes returns the whole value for reading. The slice shows later edits.
	Bytes() []byte
	// Edit returns the bytes [from, to) for writing.
	Edit(from, to int) []byte
}

// Add adds increment, which must not be negative, to an item's count and returns the new estimate.
func Add(value Value, item []byte, increment int64) uint32 {
	s := Sketch(value.Bytes())
	le.PutUint64(value.Edit(totalAt, HeaderBytes), s.Total()+uint64(increment))
	count := uint32(MaxCount)
	for row := range uint32(s.Depth()) {
		at := s.counterAt(item, row)
		counter := uint32(min(uint64(le.Uint32(s[at:]))+uint64(increment), MaxCount))
		le.PutUint32(value.Edit(at, at+CounterBytes), counter)
		count = min(count, counter)
	}
	return count
}
