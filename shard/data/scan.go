package data

import (
	"cmp"
	"slices"
)

// ScanBits is the number of bits in a scan position. A record's position is the high bits of its hash, so a scan
// proceeds in hash order. Because a hash never changes, a record that exists throughout a scan is visited regardless of
// any splits, merges or moves. A record can be visited twice only if it was added again.
const ScanBits = 38

const scanEnd = 1 << ScanBits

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
		fullSegment := pos%span == 0 && span == s.width()
		s.walk(a, func(r Ref) {
			if !fullSegment {
				if p := hash(a.Key(r)) >> (64 - ScanBits); p < pos || p >= end {
					return
				}
			}
			f(r)
			visited++
		})
		pos = end
	}
	return pos, pos >= scanEnd
}

// ScanPage iterates like Scan, but stops after want records, whereas Scan may visit several times as many. It exceeds
// want only to include records that have the same position as the last one.
func (t *Table) ScanPage(a *Arena, hash Hasher, pos uint64, want int, f func(Ref)) (next uint64, done bool) {
	var buf [64]scanEntry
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
		end = min(end, pos+2*s.span(want)) // doubled, so that one pass usually finds enough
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

// between appends the records whose positions are in [pos, end).
func (s *segment) between(a *Arena, hash Hasher, pos, end uint64, dst []scanEntry) []scanEntry {
	s.walk(a, func(r Ref) {
		if p := hash(a.Key(r)) >> (64 - ScanBits); p >= pos && p < end {
			dst = append(dst, scanEntry{p, r})
		}
	})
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
