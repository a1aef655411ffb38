package rdb

import (
	"encoding/binary"
	"math/bits"
)

// LZF is a sequence of runs: a byte below 32 is followed by that many bytes and one more; any other is a
// copy of bytes that are already there: three bits of length, 13 of distance, and perhaps a byte of length
// between them.

const (
	maxLiteral  = 32
	maxMatch    = 264 // longest copy
	maxDistance = 1 << 13
	minMatch    = 3
	longMatch   = 7 // in the three bits of length: a byte of length follows

	// lzfGrowth is more than how many times its length a text can have uncompressed.
	lzfGrowth = maxMatch / minMatch

	minHashBits, maxHashBits = 8, 14
)

// compressor compresses texts. Its zero value is ready for use.
type compressor struct {
	last []uint32 // where three bytes with this hash were last, plus from
	base uint32   // positions of the present text begin after it
}

// append appends src compressed. It returns nil if that is not shorter by at least spare bytes.
func (c *compressor) append(dst, src []byte, spare int) []byte {
	if uint64(c.base)+uint64(len(src))+1 > 1<<32-1 {
		*c = compressor{}
	}
	if bits := min(max(minHashBits, bits.Len(uint(len(src)))), maxHashBits); len(c.last) < 1<<bits {
		*c = compressor{last: make([]uint32, 1<<bits)}
	}
	shift := 33 - bits.Len(uint(len(c.last)))
	limit := len(dst) + len(src) - spare
	literal := 0 // where the present run of literals begins
	i := 0
	for ; i+minMatch < len(src) && len(dst)+i-literal < limit; i++ {
		word := binary.LittleEndian.Uint32(src[i:]) << 8
		slot := &c.last[word*2654435761>>shift]
		at := int(*slot) - int(c.base) - 1
		*slot = c.base + uint32(i) + 1
		if at < 0 || i-at > maxDistance || src[at] != src[i] || src[at+1] != src[i+1] || src[at+2] != src[i+2] {
			continue
		}
		n := minMatch
		for limit := min(maxMatch, len(src)-i); n < limit && src[at+n] == src[i+n]; n++ {
		}
		dst = appendMatch(appendLiteral(dst, src[literal:i]), i-at-1, n)
		i += n - 1
		literal = i + 1
	}
	c.base += uint32(len(src)) + 1
	if dst = appendLiteral(dst, src[literal:]); len(dst) > limit {
		return nil
	}
	return dst
}

func appendLiteral(dst, b []byte) []byte {
	for len(b) > 0 {
		n := min(len(b), maxLiteral)
		dst = append(append(dst, byte(n-1)), b[:n]...)
		b = b[n:]
	}
	return dst
}

func appendMatch(dst []byte, distance, n int) []byte {
	n -= 2
	if n < longMatch {
		return append(dst, byte(n<<5|distance>>8), byte(distance))
	}
	return append(dst, byte(longMatch<<5|distance>>8), byte(n-longMatch), byte(distance))
}

// expand appends what src stands for, which must have n bytes; false: it has not.
func decompress(dst, src []byte, n int) ([]byte, bool) {
	from := len(dst)
	for len(src) > 0 {
		c := int(src[0])
		if c < maxLiteral {
			if len(src) < c+2 || len(dst)-from+c+1 > n {
				return dst, false
			}
			dst = append(dst, src[1:c+2]...)
			src = src[c+2:]
			continue
		}
		size, head := c>>5, 2
		if size == longMatch {
			head = 3
		}
		if len(src) < head {
			return dst, false
		}
		if size == longMatch {
			size += int(src[1])
		}
		size += 2
		at := len(dst) - (c&0x1f<<8 | int(src[head-1])) - 1
		if at < from || len(dst)-from+size > n {
			return dst, false
		}
		src = src[head:]
		if at+size <= len(dst) {
			dst = append(dst, dst[at:at+size]...)
			continue
		}
		for ; size > 0; size-- {
			dst = append(dst, dst[at])
			at++
		}
	}
	return dst, len(dst)-from == n
}
