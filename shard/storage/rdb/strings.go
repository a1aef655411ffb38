package rdb

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/num"
)

// appendLength appends n in RDB length encoding.
func appendLength(dst []byte, n uint64) []byte {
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
	// maxCompressed is the maximum length of a string that is compressed. Compressing a longer string in one call would
	// take too long.
	maxCompressed = 1 << 20
)

// text appends a string, encoded as an integer or compressed if that is shorter.
func (e *Encoder) text(dst, b []byte) []byte {
	if len(b) <= maxShortInt {
		if n, ok := num.ParseInt(b); ok {
			return e.integer(dst, n)
		}
	}
	if !e.NoCompression && len(b) >= minCompressed && len(b) <= maxCompressed {
		if compressed := e.lzf.append(e.compressBuf[:0], b, minSavings); compressed != nil {
			e.compressBuf = compressed
			dst = appendLength(append(dst, special|textLZF), uint64(len(compressed)))
			return append(appendLength(dst, uint64(len(b))), compressed...)
		}
	}
	return append(appendLength(dst, uint64(len(b))), b...)
}

// integer appends an integer as an RDB string.
func (e *Encoder) integer(dst []byte, n int64) []byte {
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
