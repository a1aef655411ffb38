package sparse

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// mask is a set of the positions 0 to 63.
type mask uint64

// maskOf returns the positions from lo to hi, inclusive.
func maskOf(lo, hi uint) mask { return ^mask(0) << lo & (^mask(0) >> (fanout - 1 - hi)) }

func (m mask) has(pos uint) bool { return m>>pos&1 != 0 }
func (m mask) len() int          { return bits.OnesCount64(uint64(m)) }
func (m mask) first() uint       { return uint(bits.TrailingZeros64(uint64(m))) }
func (m mask) last() uint        { return uint(bits.Len64(uint64(m))) - 1 }

// rank returns the number of positions in m that are less than pos.
func (m mask) rank(pos uint) int { return (m & (1<<pos - 1)).len() }

// pop removes and returns the first position, or the last one if reverse is set. m must not be empty.
func (m *mask) pop(reverse bool) uint {
	pos := m.first()
	if reverse {
		pos = m.last()
	}
	*m &^= 1 << pos
	return pos
}

const (
	// maxInline is the length in bytes of the longest value that is stored in a leaf's buffer. It bounds the number of
	// bytes that a change to one element moves.
	maxInline = 64
	// offsetBytes is the size of one end offset.
	offsetBytes = 2
)

// leaf holds the elements of 64 consecutive indexes.
type leaf struct {
	occupied mask
	// buf has one offset for each element, followed by the values. An offset is the end of the element's value,
	// relative to the first value. A long value has a length of zero here.
	buf  []byte
	long *longValues // nil if no value is longer than maxInline
}

// longValues holds the values of a leaf that have their own allocations.
type longValues struct {
	occupied mask
	values   [][]byte
	bytes    int // total capacity of the values
}

// memBytes returns the memory that the leaf refers to.
func (l *leaf) memBytes() int {
	if l.long == nil {
		return cap(l.buf)
	}
	return cap(l.buf) + int(unsafe.Sizeof(*l.long)) + cap(l.long.values)*int(unsafe.Sizeof(l.buf)) + l.long.bytes
}

// start returns the total length of the first n values in buf.
func (l *leaf) start(n int) int {
	if n == 0 {
		return 0
	}
	return int(binary.LittleEndian.Uint16(l.buf[(n-1)*offsetBytes:]))
}

// get returns the value at an occupied position.
func (l *leaf) get(pos uint) []byte {
	if l.long != nil && l.long.occupied.has(pos) {
		return l.long.values[l.long.occupied.rank(pos)]
	}
	rank, values := l.occupied.rank(pos), l.buf[l.occupied.len()*offsetBytes:]
	end := l.start(rank + 1)
	return values[l.start(rank):end:end]
}

// set stores a copy of val and reports whether the position was empty.
func (l *leaf) set(pos uint, val []byte) (added bool) {
	if len(val) > maxInline {
		l.setLong(pos, val)
		val = nil
	} else {
		l.dropLong(1 << pos)
	}
	rank := l.occupied.rank(pos)
	from, oldLen := l.start(rank), 0
	if added = !l.occupied.has(pos); added {
		l.occupied |= 1 << pos
		l.reserve(offsetBytes + len(val))
		binary.LittleEndian.PutUint16(l.splice(rank*offsetBytes, 0, offsetBytes), uint16(from))
	} else {
		oldLen = l.start(rank+1) - from
		l.reserve(len(val) - oldLen)
	}
	copy(l.splice(l.occupied.len()*offsetBytes+from, oldLen, len(val)), val)
	if len(val) != oldLen {
		l.shiftOffsets(rank, len(val)-oldLen)
		l.buf = shrink(l.buf)
	}
	return added
}

// delete removes the elements from position lo to position hi, and returns their number.
func (l *leaf) delete(lo, hi uint) int {
	doomed := l.occupied & maskOf(lo, hi)
	l.dropLong(doomed)
	rank, n := l.occupied.rank(lo), doomed.len()
	from := l.start(rank)
	size := l.start(rank+n) - from
	l.splice(l.occupied.len()*offsetBytes+from, size, 0)
	l.splice(rank*offsetBytes, n*offsetBytes, 0)
	l.occupied &^= doomed
	l.shiftOffsets(rank, -size)
	l.buf = shrink(l.buf)
	return n
}

// reserve makes room for n more bytes in buf. The capacity grows geometrically, but not beyond what a full leaf of
// similar values needs, so the leaves of a dense array end up with little unused space.
func (l *leaf) reserve(n int) {
	const growth = 3
	if need := len(l.buf) + n; need > cap(l.buf) {
		l.buf = append(slices.Grow([]byte(nil), min(growth*need, need*fanout/l.occupied.len())), l.buf...)
	}
}

// splice replaces oldLen bytes of buf with newLen uninitialized ones, which it returns. buf must have the capacity.
func (l *leaf) splice(at, oldLen, newLen int) []byte {
	if oldLen != newLen {
		tail := l.buf[at+oldLen:]
		l.buf = l.buf[:len(l.buf)+newLen-oldLen]
		copy(l.buf[at+newLen:], tail)
	}
	return l.buf[at : at+newLen]
}

// shiftOffsets adds delta to the offsets of the elements from the given rank on.
func (l *leaf) shiftOffsets(rank, delta int) {
	for b := l.buf[rank*offsetBytes : l.occupied.len()*offsetBytes]; len(b) >= offsetBytes; b = b[offsetBytes:] {
		binary.LittleEndian.PutUint16(b, binary.LittleEndian.Uint16(b)+uint16(delta))
	}
}

// setLong stores a copy of a long value. It reuses the memory of the previous value if that is of a similar size, so
// that a ring buffer rarely allocates.
func (l *leaf) setLong(pos uint, val []byte) {
	if l.long == nil {
		l.long = &longValues{}
	}
	long, rank := l.long, l.long.occupied.rank(pos)
	if !long.occupied.has(pos) {
		long.occupied |= 1 << pos
		long.values = slices.Insert(long.values, rank, nil)
	}
	buf := long.values[rank]
	if len(val) > cap(buf) || len(val) < cap(buf)/2 {
		long.bytes -= cap(buf)
		buf = slices.Grow([]byte(nil), len(val))
		long.bytes += cap(buf)
	}
	long.values[rank] = buf[:len(val)]
	bulk.Copy(long.values[rank], val)
}

// dropLong frees the long values at the given positions. No long value may lie between them that is not among them.
func (l *leaf) dropLong(positions mask) {
	long := l.long
	if long == nil || long.occupied&positions == 0 {
		return
	}
	positions &= long.occupied
	from := long.occupied.rank(positions.first())
	to := from + positions.len()
	for _, val := range long.values[from:to] {
		long.bytes -= cap(val)
	}
	long.values = shrink(slices.Delete(long.values, from, to))
	if long.occupied &^= positions; long.occupied == 0 {
		l.long = nil
	}
}

// shrink returns s, or a copy of it if most of its capacity is unused.
func shrink[T any](s []T) []T {
	const maxUnusedFactor = 8
	if cap(s) > maxUnusedFactor*(len(s)+1) {
		return append([]T(nil), s...)
	}
	return s
}
