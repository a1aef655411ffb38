package intset

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/rng"
)

// headerLen is the size in bytes of the header, which holds the width and the count.
const headerLen = 8

// MaxLen is the maximum number of elements in a Set. It keeps offsets well within 32 bits, and is far above any
// practical intset size.
const MaxLen = 1 << 27

// Set is a sorted array of distinct integers in Redis's intset layout.
type Set []byte

// New returns an empty set.
func New() Set { return Init(nil) }

// Init returns an empty set that reuses the memory of b if b is large enough.
func Init(b []byte) Set {
	s := append(Set(b[:0]), make([]byte, headerLen)...)
	s.setWidth(2)
	return s
}

// Valid reports whether b is a well-formed set: the width is valid, the length matches the header, and the elements are
// strictly ascending.
func Valid(b []byte) bool {
	if len(b) < headerLen {
		return false
	}
	s := Set(b)
	if w := s.Width(); w != 2 && w != 4 && w != 8 {
		return false
	}
	n := binary.LittleEndian.Uint32(s[4:])
	if n > MaxLen || len(b) != headerLen+int(n)*s.Width() {
		return false
	}
	for i := 1; i < int(n); i++ {
		if s.At(i-1) >= s.At(i) {
			return false
		}
	}
	return true
}

// Len returns the number of elements.
func (s Set) Len() int { return int(binary.LittleEndian.Uint32(s[4:])) }

// MemBytes returns the number of bytes allocated for the set.
func (s Set) MemBytes() int { return cap(s) }

// At returns the i-th smallest element. i must be in [0, Len).
func (s Set) At(i int) int64 {
	p := s[headerLen:]
	switch s.Width() {
	case 2:
		return int64(int16(binary.LittleEndian.Uint16(p[i*2:])))
	case 4:
		return int64(int32(binary.LittleEndian.Uint32(p[i*4:])))
	}
	return int64(binary.LittleEndian.Uint64(p[i*8:]))
}

// Has reports whether v is an element.
func (s Set) Has(v int64) bool {
	_, found := s.search(v)
	return found
}

// Random returns an element chosen uniformly using r. The set must not be empty.
func (s Set) Random(r *rng.Rand) int64 { return s.At(r.Intn(s.Len())) }

// All calls yield with each element in ascending order until it returns false.
func (s Set) All(yield func(v int64) bool) {
	for i := range s.Len() {
		if !yield(s.At(i)) {
			return
		}
	}
}

// Add adds v. added is false if v was already present.
func (s Set) Add(v int64) (out Set, added bool) {
	if widthOf(v) > s.Width() {
		s = s.widen(widthOf(v))
	}
	i, found := s.search(v)
	if found {
		return s, false
	}
	w, n := s.Width(), s.Len()
	at := headerLen + i*w
	s = grow(s, w)
	s = s[:len(s)+w]
	copy(s[at+w:], s[at:])
	s.set(i, v)
	s.setLen(n + 1)
	return s, true
}

// Remove removes v. removed is false if v was not present.
func (s Set) Remove(v int64) (out Set, removed bool) {
	i, found := s.search(v)
	if !found {
		return s, false
	}
	w := s.Width()
	at := headerLen + i*w
	s.setLen(s.Len() - 1)
	s = slices.Delete(s, at, at+w)
	if cap(s) > 2*len(s)+shrinkSlack {
		s = slices.Clone(s)
	}
	return s, true
}

// search returns the index of v, or the index at which it would be inserted.
func (s Set) search(v int64) (i int, found bool) {
	n := s.Len()
	if n > 0 && v > s.At(n-1) { // ascending insertion needs no search
		return n, false
	}
	lo, hi := 0, n
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if s.At(mid) < v {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, lo < n && s.At(lo) == v
}

// Growth returns the number of bytes by which the set grows if v, which is not yet present, is added.
func (s Set) Growth(v int64) int {
	w := max(s.Width(), widthOf(v))
	return (s.Len()+1)*w - s.Len()*s.Width()
}

// widen rewrites the elements at a larger width. It works backward, because each element moves to a higher offset.
func (s Set) widen(width int) Set {
	n, old := s.Len(), s
	s = grow(s, n*(width-s.Width()))[:headerLen+n*width]
	for i := n - 1; i >= 0; i-- {
		v := old.At(i)
		s.put(i, width, v)
	}
	s.setWidth(width)
	return s
}

func (s Set) set(i int, v int64) { s.put(i, s.Width(), v) }

func (s Set) put(i, width int, v int64) {
	p := s[headerLen:]
	switch width {
	case 2:
		binary.LittleEndian.PutUint16(p[i*2:], uint16(v))
	case 4:
		binary.LittleEndian.PutUint32(p[i*4:], uint32(v))
	default:
		binary.LittleEndian.PutUint64(p[i*8:], uint64(v))
	}
}

// Width returns the size of an element in bytes.
func (s Set) Width() int { return int(binary.LittleEndian.Uint32(s)) }

func (s Set) setWidth(w int) { binary.LittleEndian.PutUint32(s, uint32(w)) }
func (s Set) setLen(n int)   { binary.LittleEndian.PutUint32(s[4:], uint32(n)) }

// widthOf returns the smallest width that can hold v.
func widthOf(v int64) int {
	switch {
	case math.MinInt16 <= v && v <= math.MaxInt16:
		return 2
	case math.MinInt32 <= v && v <= math.MaxInt32:
		return 4
	}
	return 8
}

// shrinkSlack keeps small sets from being copied. A removal reallocates the set only if its capacity exceeds twice its
// length by more than shrinkSlack bytes.
const shrinkSlack = 32

// grow ensures capacity for n more bytes. It reserves an extra eighth, which amortizes the cost of copying and wastes
// little memory in sets that stop growing.
func grow(s Set, n int) Set {
	need := len(s) + n
	if need <= cap(s) {
		return s
	}
	out := append(Set(nil), make([]byte, need+need/8)...)
	return out[:copy(out, s)]
}
