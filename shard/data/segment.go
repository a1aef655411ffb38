package data

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// segment is a small open-addressed table of Refs. It consists of groups of 12 slots. Each group fills one cache line,
// so a lookup usually reads only one line before it reads the record. The layout of a group is:
//
//	bytes 0-11   control bytes: 0 for a free slot, otherwise 7 bits of the hash
//	bytes 12-15  overflow: the number of records that skipped this group because it was full
//	bytes 16-63  refs
//
// A probe continues to the next group only if the overflow count is not 0, so removal needs no tombstones. Groups
// contain no pointers.
type segment struct {
	mem   unsafe.Pointer // nil while empty
	used  uint16
	log2  uint8 // log2 of the number of groups
	depth uint8 // number of leading hash bits that all its records share
}

const (
	lineBytes = 64
	lineShift = 6
	groupSize = 12
	refsAt    = 16
	refBytes  = 4
	maxLog2   = 6 // a split moves at most 672 records, which takes tens of microseconds
	ctrlUsed  = 0x80
	lsb       = 0x0101010101010101
	msb       = 0x8080808080808080
	// tailMask selects the 4 control bytes in a group's second word.
	tailMask = 0xFFFF_FFFF
	tagBits  = 7
)

func (s *segment) groups() int { return 1 << s.log2 }

// maxLoad returns the number of records that 1<<log2 groups may hold, which is 7/8 of their slots.
func maxLoad(log2 uint8) int { return groupSize << log2 * 7 / 8 }

// tagOf returns the control byte for hash h. It holds the bits that follow the prefix that the segment's records share,
// so a scan can select a range of hashes without reading any record. This tag is unrelated to the tag in a record.
func (s *segment) tagOf(h uint64) byte { return ctrlUsed | byte(h<<(s.depth&63)>>(64-tagBits)) }

// line points to the cache line of one group.
type line struct{ p unsafe.Pointer }

func (s *segment) line(g int) line { return line{unsafe.Add(s.mem, g<<lineShift)} }

func (l line) ref(i int) *Ref   { return (*Ref)(unsafe.Add(l.p, refsAt+i*refBytes)) }
func (l line) ctrl(i int) *byte { return (*byte)(unsafe.Add(l.p, i)) }

// overflow returns the group's overflow counter, which counts the records whose probe sequence passed over this group
// because it was full.
func (l line) overflow() *uint32 { return (*uint32)(unsafe.Add(l.p, groupSize)) }

// words returns the 12 control bytes: 8 in head and 4 in the low half of tail. The high half of tail is the overflow
// counter.
func (l line) words() (head, tail uint64) {
	b := (*[16]byte)(l.p)
	return binary.LittleEndian.Uint64(b[:8]), binary.LittleEndian.Uint64(b[8:])
}

// usedSlots returns a mask in which bit i is set if slot i holds a record. A loop over the mask avoids an unpredictable
// branch per slot.
func (l line) usedSlots() uint64 {
	const gather = 0x0002_0408_1020_4081 // moves the top bit of each byte into the top byte
	head, tail := l.words()
	return (head&msb)*gather>>56 | (tail&tailMask&msb)*gather>>56<<8
}

// matches returns a word with the top bit set in each byte of word that equals b. It may also flag a byte that follows
// a true match, so the caller must verify each candidate.
func matches(word uint64, b byte) uint64 {
	x := word ^ lsb*uint64(b)
	return (x - lsb) &^ x & msb
}

// matchesRange returns a word with the top bit set in exactly those bytes of word that are in [low, high]. Both bounds
// must be control bytes of used slots.
func matchesRange(word uint64, low, high byte) uint64 {
	atLeast := (word | msb) - lsb*uint64(low&^ctrlUsed)
	atMost := lsb*uint64(high) - word&^msb
	return atLeast & atMost & word & msb
}

// tableSlot identifies a slot in a segment.
type tableSlot struct {
	l line
	i int // index in the group, or -1 for no slot
}

var noSlot = tableSlot{i: -1}

func (p tableSlot) ref() *Ref { return p.l.ref(p.i) }

// find returns the slot of the record with the given key, or noSlot.
func (s *segment) find(a *Arena, h uint64, key []byte) tableSlot {
	if s.used == 0 {
		return noSlot
	}
	tag, mask := s.tagOf(h), s.groups()-1
	for n, g := 0, int(h)&mask; n <= mask; n, g = n+1, (g+1)&mask {
		l := s.line(g)
		head, tail := l.words()
		for m := matches(head, tag); m != 0; m &= m - 1 {
			if i := bits.TrailingZeros64(m) / 8; string(a.Key(*l.ref(i))) == string(key) && *l.ctrl(i) == tag {
				return tableSlot{l, i}
			}
		}
		for m := matches(tail&tailMask, tag) & tailMask; m != 0; m &= m - 1 {
			if i := 8 + bits.TrailingZeros64(m)/8; *l.ctrl(i) == tag && string(a.Key(*l.ref(i))) == string(key) {
				return tableSlot{l, i}
			}
		}
		if tail>>32 == 0 { // the overflow counter
			break
		}
	}
	return noSlot
}

// findRef returns the slot of r, whose key hashes to h, or noSlot.
func (s *segment) findRef(h uint64, r Ref) tableSlot {
	if s.used == 0 {
		return noSlot
	}
	mask := s.groups() - 1
	for n, g := 0, int(h)&mask; n <= mask; n, g = n+1, (g+1)&mask {
		l := s.line(g)
		for i := range groupSize {
			if *l.ref(i) == r && *l.ctrl(i) != 0 {
				return tableSlot{l, i}
			}
		}
		if *l.overflow() == 0 {
			break
		}
	}
	return noSlot
}

// put adds r. The caller must ensure that there is a free slot.
func (s *segment) put(h uint64, r Ref) {
	mask := s.groups() - 1
	for g := int(h) & mask; ; g = (g + 1) & mask {
		l := s.line(g)
		for i := range groupSize {
			if *l.ctrl(i) == 0 {
				*l.ctrl(i) = s.tagOf(h)
				*l.ref(i) = r
				s.used++
				return
			}
		}
		*l.overflow()++
	}
}

// remove clears the slot of a record whose key hashes to h.
func (s *segment) remove(h uint64, p tableSlot) {
	*p.l.ctrl(p.i) = 0
	s.used--
	mask := s.groups() - 1
	for g := int(h) & mask; s.line(g) != p.l; g = (g + 1) & mask {
		*s.line(g).overflow()--
	}
}

// resize moves the records into 1<<log2 groups.
func (s *segment) resize(a *Arena, hash Hasher, log2 uint8) {
	old := *s
	s.allocate(a, log2)
	old.rehash(a, hash, s.put)
}

// allocate replaces the segment's groups with 1<<log2 empty ones and charges the difference to the arena.
func (s *segment) allocate(a *Arena, log2 uint8) {
	a.heap += lineBytes<<log2 - s.bytes()
	// Go aligns allocations of these sizes to cache lines.
	block := make([]uint64, lineBytes/8<<log2)
	*s = segment{mem: unsafe.Pointer(unsafe.SliceData(block)), log2: log2, depth: s.depth}
}

// each calls f for every record in slot order until f returns false.
func (s *segment) each(f func(Ref) bool) bool {
	if s.used == 0 {
		return true
	}
	for g := range s.groups() {
		l := s.line(g)
		for m := l.usedSlots(); m != 0; m &= m - 1 {
			if !f(*l.ref(bits.TrailingZeros64(m))) {
				return false
			}
		}
	}
	return true
}

// rehash calls f for every record, with the hash of its key.
func (s *segment) rehash(a *Arena, hash Hasher, f func(h uint64, r Ref)) {
	s.walk(a, func(r Ref) { f(hash(a.Key(r)), r) })
}

// walk calls f for every record. It prefetches the records, because f is expected to read them.
func (s *segment) walk(a *Arena, f func(Ref)) {
	if s.used == 0 {
		return
	}
	s.prefetchRecords(a, 0)
	for g := range s.groups() {
		s.prefetchRecords(a, g+1)
		l := s.line(g)
		for m := l.usedSlots(); m != 0; m &= m - 1 {
			f(*l.ref(bits.TrailingZeros64(m)))
		}
	}
}

func (s *segment) bytes() int64 {
	if s.mem == nil {
		return 0
	}
	return lineBytes << s.log2
}
