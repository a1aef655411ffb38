package codec

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// LZF data is a sequence of literal runs and back-references. A control byte n below 32 is followed by n+1 literal
// bytes. Any other control byte starts a back-reference, which has 3 bits of length and 13 bits of distance, with an
// optional extra length byte in between.

const (
	maxLiteral  = 32
	maxMatch    = 264
	maxDistance = 1 << 13
	minMatch    = 3
	longMatch   = 7 // a 3-bit length with this value is followed by a length byte

	// lzfGrowth is an upper bound on the ratio of uncompressed to compressed size.
	lzfGrowth = maxMatch / minMatch

	// hashedBytes is the length of the shortest match that the compressor finds. A match of minMatch bytes saves at
	// most one byte, and such matches are so frequent in digits that they would take most of the time.
	hashedBytes = 4

	minHashBits, maxHashBits = 8, 14
)

// compressor is an LZF compressor. The zero value is ready for use.
type compressor struct {
	last []uint32 // last position of each hash, offset by base
	base uint32   // entries up to base belong to earlier inputs
}

// append appends the compressed form of src to dst. It returns nil if compression does not save at least minSaved
// bytes.
func (c *compressor) append(dst, src []byte, minSaved int) []byte {
	if uint64(c.base)+uint64(len(src))+1 > 1<<32-1 {
		*c = compressor{}
	}
	if bits := min(max(minHashBits, bits.Len(uint(len(src)))), maxHashBits); len(c.last) < 1<<bits {
		c.last = slices.Grow(c.last[:0], 1<<bits)[:1<<bits] // Any entries that remain are not above base.
	}
	last, base := c.last, c.base+1
	c.base += uint32(len(src)) + 1
	shift := uint(33-bits.Len(uint(len(last)))) & 31
	limit := len(dst) + len(src) - minSaved
	literal := 0 // start of the current literal run
	for i := 0; i+hashedBytes <= len(src) && len(dst)+i-literal < limit; i++ {
		word := binary.LittleEndian.Uint32(src[i : i+4])
		slot := &last[word*2654435761>>shift]
		// An entry of an earlier input counts as position 0, because a branch on that would be unpredictable.
		matchPos := int(*slot) - int(base)
		matchPos &^= matchPos >> (bits.UintSize - 1)
		*slot = base + uint32(i)
		if binary.LittleEndian.Uint32(src[matchPos:matchPos+4]) != word || i == 0 || i-matchPos > maxDistance {
			continue
		}
		n := hashedBytes + commonPrefix(src[i+hashedBytes:min(i+maxMatch, len(src))], src[matchPos+hashedBytes:])
		dst = appendMatch(appendLiteral(dst, src[literal:i]), i-matchPos-1, n)
		i += n - 1
		literal = i + 1
	}
	if dst = appendLiteral(dst, src[literal:]); len(dst) > limit {
		return nil
	}
	return dst
}

// commonPrefix returns the length of the longest common prefix of a and b. b must be at least as long as a.
func commonPrefix(a, b []byte) (n int) {
	for ; n+8 <= len(a); n += 8 {
		if x := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return n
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

// decompress appends the decompressed form of src to dst, to which src may refer. It returns false if src is malformed
// or does not expand to exactly n bytes.
func decompress(dst, src []byte, n int) ([]byte, bool) {
	start := len(dst)
	for len(src) > 0 {
		c := int(src[0])
		if c < maxLiteral {
			if len(src) < c+2 || len(dst)-start+c+1 > n {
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
		matchPos := len(dst) - (c&0x1f<<8 | int(src[head-1])) - 1
		if matchPos < 0 || len(dst)-start+size > n {
			return dst, false
		}
		src = src[head:]
		if matchPos+size <= len(dst) {
			dst = append(dst, dst[matchPos:matchPos+size]...)
			continue
		}
		for ; size > 0; size-- {
			dst = append(dst, dst[matchPos])
			matchPos++
		}
	}
	return dst, len(dst)-start == n
}

// wholeRuns returns the length of the complete literal runs and back-references with which src begins, and the size to
// which they expand.
func wholeRuns(src []byte) (length, size int) {
	for length+1 < len(src) {
		c := int(src[length])
		in, out := 2, c>>5+2
		if c < maxLiteral {
			in, out = c+2, c+1
		} else if c>>5 == longMatch {
			in, out = 3, out+int(src[length+1])
		}
		if length+in > len(src) {
			break
		}
		length, size = length+in, size+out
	}
	return length, size
}
