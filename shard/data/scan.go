package data

import (
	"cmp"
	"slices"
)

// ScanBits is the width of a Scan position: positions are the high bits of
// hashes, and the hash order is the order of a scan. As a record's hash never
// changes, one that is there from the first call to the last is met whatever
// splits, merges or moves in between; a record may be met twice only if it was
// added again.
const ScanBits = 38

const scanEnd = 1 << ScanBits

// Scan calls f for the records whose positions lie from pos on, in spans of the
// hash space, until at least want records were met or the table ends. It
// returns the position to go on from, and whether the table has ended.
// f must not change the table.
func (t *Table) Scan(a *Arena, hash Hasher, pos uint64, want int, f func(Ref)) (next uint64, done bool) {
	for visited := 0; visited < want; {
		if pos >= scanEnd || t.count == 0 {
			return 0, true
		}
		s := t.segment(pos << (64 - ScanBits))
		span := s.span(want)
		end := pos - pos%span + span
		whole := pos%span == 0 && span == s.width()
		s.walk(a, func(r Ref) {
			if !whole {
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

// ScanPage is Scan that ends after want records, where Scan may meet a few
// times as many. It meets more only if they have the position of the last.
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
		end = min(end, pos+2*s.span(want)) // twice, so that one walk mostly finds enough
		visited := s.between(a, hash, pos, end, buf[:0])
		if len(visited) > want {
			slices.SortFunc(visited, func(x, y scanEntry) int { return cmp.Compare(x.pos, y.pos) })
		}
		for i, m := range visited {
			if i >= want && m.pos != visited[i-1].pos {
				return m.pos, false
			}
			f(m.ref)
		}
		pos, want = end, want-len(visited)
	}
	return pos, pos >= scanEnd
}

// placed is a record with its position in a scan.
type scanEntry struct {
	pos uint64
	ref Ref
}

// between appends the records whose positions lie from pos on and before end.
func (s *segment) between(a *Arena, hash Hasher, pos, end uint64, to []scanEntry) []scanEntry {
	s.walk(a, func(r Ref) {
		if p := hash(a.Key(r)) >> (64 - ScanBits); p >= pos && p < end {
			to = append(to, scanEntry{p, r})
		}
	})
	return to
}

// span returns the width of a part of the segment's hash space that holds
// about want records: a power of two that divides the segment's own width.
func (s *segment) span(want int) uint64 {
	width := s.width()
	for n := int(s.used); n/2 >= want && width > 1; n /= 2 {
		width /= 2
	}
	return width
}

// width returns how much of the hash space the segment has.
func (s *segment) width() uint64 { return uint64(scanEnd) >> s.depth }
