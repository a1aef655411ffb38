package listpack

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
)

const (
	// headerLen is the size in bytes of the header, which holds the total size and the count.
	headerLen = 6
	// countUnknown in the header means that the entries must be counted.
	countUnknown = 1<<16 - 1
	// MaxBytes limits the size of a pack, as in Redis, so that its 32-bit total cannot overflow. Exceeding it panics,
	// so callers must convert to another encoding first; see Fits.
	MaxBytes = 1 << 30
	// shrinkSlack keeps small packs from being copied. A removal reallocates the pack only if its capacity exceeds
	// twice its length by more than shrinkSlack bytes.
	shrinkSlack = 64
)

// None is the offset returned when there is no such element.
const None = -1

// Pack is a sequence of elements in Redis's listpack format.
type Pack []byte

// New returns an empty pack.
func New() Pack { return Init(nil) }

// Init returns an empty pack that reuses the memory of b if b is large enough.
func Init(b []byte) Pack {
	p := append(Pack(b[:0]), 0, 0, 0, 0, 0, 0, eof)
	p.setTotal()
	return p
}

// FromEntries builds a pack from the n encoded entries in b. It reuses the memory of buf if it is large enough.
func FromEntries(buf, b []byte, n int) Pack {
	p := append(Pack(buf[:0]), make([]byte, headerLen)...)
	p = append(append(p, b...), eof)
	p.setTotal()
	p.setCount(n)
	return p
}

// Entries returns the pack's entries without the header and the terminator.
func (p Pack) Entries() []byte { return p[headerLen : len(p)-1] }

// MemBytes returns the number of bytes allocated for the pack.
func (p Pack) MemBytes() int { return cap(p) }

// Fits reports whether an element of n bytes can be added without exceeding MaxBytes.
func (p Pack) Fits(n int) bool { return n <= MaxBytes && len(p)+n+2*maxOverhead <= MaxBytes }

// maxOverhead is the maximum size of an entry's header, and also of its trailer.
const maxOverhead = 5

// Len returns the number of elements. It takes linear time if there are 65535 or more, because the header cannot hold
// the count.
func (p Pack) Len() int {
	if n := p.count(); n != countUnknown {
		return n
	}
	n := 0
	for off := p.First(); off != None; off = p.Next(off) {
		n++
	}
	return n
}

// First returns the offset of the first element, or None.
func (p Pack) First() int { return p.orNone(headerLen) }

// Last returns the offset of the last element, or None.
func (p Pack) Last() int { return p.Prev(len(p) - 1) }

// Next returns the offset of the element after the one at off, or None.
func (p Pack) Next(off int) int { return p.orNone(off + SizeAt(p[off:])) }

// Prev returns the offset of the element before the one at off, or None.
func (p Pack) Prev(off int) int {
	if off == headerLen {
		return None
	}
	return off - SizeBefore(p[:off])
}

func (p Pack) orNone(off int) int {
	if p[off] == eof {
		return None
	}
	return off
}

// Seek returns the offset of the i-th element, or None if there is no such element. A negative i counts from the end,
// where -1 is the last element.
func (p Pack) Seek(i int) int {
	n := p.count()
	if n == countUnknown {
		n = p.Len()
	}
	if i < 0 {
		i += n
	}
	if i < 0 || i >= n {
		return None
	}
	if i <= n/2 {
		off := headerLen
		for ; i > 0; i-- {
			off += SizeAt(p[off:])
		}
		return off
	}
	off := len(p) - 1
	for ; i < n; i++ {
		off -= SizeBefore(p[:off])
	}
	return off
}

// Get returns the element at off.
func (p Pack) Get(off int) Value { return ValueAt(p[off:]) }

// Find returns the offset of the first element at or after off that equals b, or None. After each comparison it skips
// the next skip elements, so a skip of 1 searches the fields of a hash. off may be None.
func (p Pack) Find(off int, b []byte, skip int) int {
	if off == None {
		return None
	}
	if v, ok := num.ParseInt(b); ok {
		return p.findInt(off, v, b, skip)
	}
	for p[off] != eof {
		c := p[off]
		if c&0xc0 == enc6Str { // fast path for short strings, by far the most common case
			end := off + 1 + int(c&0x3f)
			// Compare the last byte first, because that is where field names usually differ.
			if (len(b) == 0 || p[end-1] == b[len(b)-1]) && string(p[off+1:end]) == string(b) {
				return off
			}
			off = end + 1
		} else {
			if v := p.Get(off); !v.IsInt() && bytes.Equal(v.Str, b) {
				return off
			}
			off += SizeAt(p[off:])
		}
		if skip > 0 {
			off = p.skip(off, skip)
		}
	}
	return None
}

// findInt implements Find when b is the decimal form of v. It also compares strings, because a pack that was loaded
// from elsewhere may store the number as a string.
func (p Pack) findInt(off int, v int64, b []byte, skip int) int {
	for p[off] != eof {
		if e := p.Get(off); e.IsInt() && e.Int == v || !e.IsInt() && bytes.Equal(e.Str, b) {
			return off
		}
		off = p.skip(off+SizeAt(p[off:]), skip)
	}
	return None
}

// skip advances over up to n elements, starting at off.
func (p Pack) skip(off, n int) int {
	for ; n > 0 && p[off] != eof; n-- {
		off += SizeAt(p[off:])
	}
	return off
}

// Start is the offset of the first element, if there is one.
const Start = headerLen

// End returns the offset just past the last element.
func (p Pack) End() int { return len(p) - 1 }

// Append adds an element at the end. b must not alias p.
func (p Pack) Append(b []byte) Pack { return p.Splice(len(p)-1, 0, Str(b)) }

// AppendInt adds an integer at the end.
func (p Pack) AppendInt(v int64) Pack { return p.Splice(len(p)-1, 0, Int(v)) }

// Prepend adds an element at the front. b must not alias p.
func (p Pack) Prepend(b []byte) Pack { return p.Splice(headerLen, 0, Str(b)) }

// InsertBefore inserts an element before the one at off. The new element is then at off.
func (p Pack) InsertBefore(off int, b []byte) Pack { return p.Splice(off, 0, Str(b)) }

// InsertAfter inserts an element after the one at off.
func (p Pack) InsertAfter(off int, b []byte) Pack {
	return p.Splice(off+SizeAt(p[off:]), 0, Str(b))
}

// Replace replaces the element at off. The new element has the same offset.
func (p Pack) Replace(off int, b []byte) Pack { return p.Splice(off, SizeAt(p[off:]), Str(b)) }

// ReplaceInt replaces the element at off with an integer.
func (p Pack) ReplaceInt(off int, v int64) Pack { return p.Splice(off, SizeAt(p[off:]), Int(v)) }

// Splice replaces the element at off, which is old bytes long, with e. If old is 0, it inserts e at off.
func (p Pack) Splice(off, old int, e Entry) Pack {
	size := e.Size()
	diff := size - old
	if len(p)+diff > MaxBytes {
		panic("listpack: a pack would exceed MaxBytes")
	}
	tail := off + old
	n := len(p)
	if diff > 0 {
		p = grow(p, diff)
	}
	if diff != 0 {
		copy(p[tail+diff:n+diff], p[tail:n])
		p = p[:n+diff]
	}
	e.Put(p[off:])
	if old == 0 {
		p.setCount(p.count() + 1)
	}
	p.setTotal()
	if diff < 0 {
		return p.shrink()
	}
	return p
}

// Delete removes up to n elements, starting at off. The element that followed them is then at off.
func (p Pack) Delete(off, n int) Pack {
	end, removed := off, 0
	for ; removed < n && p[end] != eof; removed++ {
		end += SizeAt(p[end:])
	}
	known := p.count() != countUnknown
	left := p.count() - removed
	p = slices.Delete(p, off, end)
	if !known {
		left = p.recount()
	}
	p.setCount(left)
	p.setTotal()
	return p.shrink()
}

// DeleteRange removes up to n elements, starting at the i-th. A negative i counts from the end. It does nothing if
// there is no i-th element.
func (p Pack) DeleteRange(i, n int) Pack {
	off := p.Seek(i)
	if off == None {
		return p
	}
	return p.Delete(off, n)
}

// recount counts the entries of a pack whose header does not hold the count.
func (p Pack) recount() int {
	n := 0
	for off := headerLen; p[off] != eof; n++ {
		off += SizeAt(p[off:])
	}
	return n
}

// grow ensures capacity for n more bytes. It reserves an extra quarter, which amortizes the cost of copying and wastes
// little memory in packs that stop growing.
func grow(p Pack, n int) Pack {
	need := len(p) + n
	if need <= cap(p) {
		return p
	}
	out := append(Pack(nil), make([]byte, need+need/4)...)
	return out[:copy(out, p)]
}

// shrink reallocates the pack if most of its capacity is unused.
func (p Pack) shrink() Pack {
	if cap(p) > 2*len(p)+shrinkSlack {
		return slices.Clone(p)
	}
	return p
}

func (p Pack) count() int { return int(binary.LittleEndian.Uint16(p[4:])) }

// setCount stores n in the header, or countUnknown if n is too large.
func (p Pack) setCount(n int) {
	binary.LittleEndian.PutUint16(p[4:], uint16(min(n, countUnknown)))
}

func (p Pack) setTotal() { binary.LittleEndian.PutUint32(p, uint32(len(p))) }

// Valid reports whether b is a well-formed pack: all lengths are in bounds, each trailer matches its entry, and the
// header is correct. Only a valid b may be used as a Pack.
func Valid(b []byte) bool {
	if len(b) <= headerLen || len(b) > MaxBytes || b[len(b)-1] != eof {
		return false
	}
	p := Pack(b)
	if int(binary.LittleEndian.Uint32(b)) != len(b) {
		return false
	}
	n := 0
	for rest := p.Entries(); len(rest) > 0; n++ {
		size, ok := validEntry(rest)
		if !ok {
			return false
		}
		rest = rest[size:]
	}
	return p.count() == n || p.count() == countUnknown
}

// validEntry checks the entry at b[0]. b must end where the entries end.
func validEntry(b []byte) (size int, ok bool) {
	if b[0] == enc32Str && len(b) < 5 || len(b) < 2 {
		return 0, false
	}
	enc := encodedLen(b)
	if enc == 0 || enc+backLen(enc) > len(b) {
		return 0, false
	}
	var back [maxOverhead]byte
	want := back[:backLen(enc)]
	putBack(want, enc)
	size = enc + len(want)
	return size, bytes.Equal(b[enc:size], want)
}
