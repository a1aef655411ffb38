package codec

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/num"
)

// The first two bits of a length select its encoding.
const (
	length6    = 0 << 6
	length14   = 1 << 6
	length32   = 0x80
	length64   = 0x81
	lengthMask = 3 << 6
	special    = 3 << 6 // not a length; the other bits select a string encoding
)

// String encodings that follow the special marker.
const (
	textInt8 = iota
	textInt16
	textInt32
	textLZF // compressed length, uncompressed length, data
)

// AppendLength appends n in RDB length encoding.
func AppendLength(dst []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(dst, length6|byte(n))
	case n < 1<<14:
		return append(dst, length14|byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, length32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, length64), n)
}

const (
	// maxShortInt is the maximum length of a string that may be encoded as an integer.
	maxShortInt = 11
	// minCompressed is the minimum length of a string that is compressed, and minSavings is the number of bytes that
	// compression must save. Both match Redis.
	minCompressed = 21
	minSavings    = 4
	// MaxCompressed is the maximum length of a string that is compressed. Compressing a longer string in one call would
	// take too long.
	MaxCompressed = 1 << 20
)

// Text appends a string, encoded as an integer or compressed if that is shorter.
func (e *Encoder) Text(dst, b []byte) []byte {
	if len(b) <= maxShortInt {
		if n, ok := num.ParseInt(b); ok {
			return e.Integer(dst, n)
		}
	}
	if !e.NoCompression && len(b) >= minCompressed && len(b) <= MaxCompressed {
		if compressed := e.lzf.append(e.compressBuf[:0], b, minSavings); compressed != nil {
			e.compressBuf = compressed
			dst = AppendLength(append(dst, special|textLZF), uint64(len(compressed)))
			return append(AppendLength(dst, uint64(len(b))), compressed...)
		}
	}
	return append(AppendLength(dst, uint64(len(b))), b...)
}

// Integer appends an integer as an RDB string.
func (e *Encoder) Integer(dst []byte, n int64) []byte {
	switch {
	case math.MinInt8 <= n && n <= math.MaxInt8:
		return append(dst, special+textInt8, byte(n))
	case math.MinInt16 <= n && n <= math.MaxInt16:
		return binary.LittleEndian.AppendUint16(append(dst, special+textInt16), uint16(n))
	case math.MinInt32 <= n && n <= math.MaxInt32:
		return binary.LittleEndian.AppendUint32(append(dst, special+textInt32), uint32(n))
	}
	return num.AppendInt(append(dst, byte(num.IntLen(n))), n)
}
