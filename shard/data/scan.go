package data

import (
	"cmp"
	"math/bits"
	"slices"
)

// ScanBits is the number of bits in a scan position. A record's position is the high bits of its hash, so a scan
// proceeds in hash order. Because a hash never changes, a record that exists throughout a scan is visited regardless of
// any splits, merges or moves. A record can be visited twice only if it was added again.
const ScanBits = 38

const scanEnd = 1 << ScanBits

// scanBuffer is the number of records that a step of a scan can collect without allocating.
const scanBuffer = 96

// Scan calls f for the records at or after position pos, one span of the hash space at a time, until it has visited at
// least want records or reached the end. It returns the position to resume from and whether the scan is complete. f
// must not modify the table.
func (t *Table) Scan(a *Arena, hash Hasher, pos uint64, want int, f func(Ref)) (next uint64, done bool) {
	for visited := 0; visited < want; {
		if pos >= scanEnd || t.count == 0 {
			return 0, true
		}
		s := t.segment(pos << (64 - ScanBits))
		span := s.span(want)
		end := pos - pos%span + span
		if end-pos == s.width() {
			s.walk(a, f)
			visited += int(s.used)
		} else {
			visited += s.walkBetween(a, hash, pos, end, f)
		}
		pos = end
	}
	return pos, pos >= scanEnd
}

// ScanPage iterates like Scan, but stops after want records, whereas Scan may visit several times as many. It exceeds
// want only to include records that have the same position as the last one.
func (t *Table) ScanPage(a *Arena, hash Hasher, pos uint64, want int, f func(Ref)) (next uint64, done bool) {
	var buf [scanBuffer]scanEntry
	for want > 0 {
		if pos >= scanEnd || t.count == 0 {
			return 0, true
		}
		s := t.segment(pos << (64 - ScanBits))
		end := pos - pos%s.width() + s.width()
		if pos%s.width() == 0 && int(s.used) <= want {
			s.walk(a, f)
			pos, want = end, want-int(s.used)
			continue
		}
		// A long page is collected in a few passes that aim too low, because that is faster than sorting an excess.
		expected := min(want+2-want/4, int(s.used))
		end = min(end, pos+s.width()*uint64(expected+1)/uint64(s.used+1))
		candidates := s.between(a, hash, pos, end, buf[:0])
		if len(candidates) > want {
			slices.SortFunc(candidates, func(x, y scanEntry) int { return cmp.Compare(x.pos, y.pos) })
		}
		for i, entry := range candidates {
			if i >= want && entry.pos != candidates[i-1].pos {
				return entry.pos, false
			}
			f(entry.ref)
		}
		pos, want = end, want-len(candidates)
	}
	return pos, pos >= scanEnd
}

// scanEntry is a record together with its scan position.
type scanEntry struct {
	pos uint64
	ref Ref
}

// walkBetween calls f for the records whose positions are in [pos, end), and returns their number.
func (s *segment) walkBetween(a *Arena, hash Hasher, pos, end uint64, f func(Ref)) int {
	var buf [scanBuffer]scanEntry
	found := s.between(a, hash, pos, end, buf[:0])
	for _, entry := range found {
		f(entry.ref)
	}
	return len(found)
}

// between appends the records whose positions are in [pos, end), which must be a range within the segment.
func (s *segment) between(a *Arena, hash Hasher, pos, end uint64, dst []scanEntry) []scanEntry {
	start := len(dst)
	dst = s.tagged(s.tagOf(pos<<(64-ScanBits)), s.tagOf((end-1)<<(64-ScanBits)), dst)
	for _, entry := range dst[start:] {
		a.Prefetch(entry.ref)
	}
	kept := dst[:start]
	for _, entry := range dst[start:] {
		if p := hash(a.Key(entry.ref)) >> (64 - ScanBits); p >= pos && p < end {
			kept = append(kept, scanEntry{p, entry.ref})
		}
	}
	return kept
}

// tagged appends the records whose control bytes are in [low, high], without their positions.
func (s *segment) tagged(low, high byte, dst []scanEntry) []scanEntry {
	if s.used == 0 {
		return dst
	}
	for g := range s.groups() {
		l := s.line(g)
		head, tail := l.words()
		for m := matchesRange(head, low, high); m != 0; m &= m - 1 {
			dst = append(dst, scanEntry{ref: *l.ref(bits.TrailingZeros64(m) / 8)})
		}
		for m := matchesRange(tail&tailMask, low, high); m != 0; m &= m - 1 {
			dst = append(dst, scanEntry{ref: *l.ref(8 + bits.TrailingZeros64(m)/8)})
		}
	}
	return dst
}

// span returns the width of a hash range that holds about want records in this segment. The result is a power of two
// that divides the segment's width.
func (s *segment) span(want int) uint64 {
	width := s.width()
	for n := int(s.used); n/2 >= want && width > 1; n /= 2 {
		width /= 2
	}
	return width
}

// width returns the width of the hash range that the segment covers.
func (s *segment) width() uint64 { return uint64(scanEnd) >> s.depth }
