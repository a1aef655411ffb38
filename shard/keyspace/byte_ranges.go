package keyspace

import (
	"cmp"
	"slices"
)

// byteRanges lists the changed parts of a string, in any order. They may overlap.
type byteRanges []span

const (
	// maxRangeGap is the largest distance in bytes at which two ranges are joined, because one operation is cheaper.
	maxRangeGap = 64
	// maxReusedRanges is the largest capacity at which a list of ranges is kept for reuse.
	maxReusedRanges = 16
)

// add adds a range, or extends the last range if that is close to it.
func (rs *byteRanges) add(s span) {
	if n := len(*rs); n > 0 {
		if last := &(*rs)[n-1]; s.from <= last.to+maxRangeGap && last.from <= s.to+maxRangeGap {
			*last = span{min(last.from, s.from), max(last.to, s.to)}
			return
		}
	}
	*rs = append(*rs, s)
}

// merged sorts the ranges, joins those that overlap, and returns the result.
func (rs *byteRanges) merged() byteRanges {
	all := *rs
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	*rs = all[:0]
	for _, s := range all {
		rs.add(s)
	}
	return *rs
}

// bytes returns the number of bytes that the ranges cover.
func (rs *byteRanges) bytes() (n int) {
	for _, s := range rs.merged() {
		n += s.len()
	}
	return n
}

// emptied returns an empty list that reuses the memory of a short one.
func (rs *byteRanges) emptied() byteRanges {
	if cap(*rs) > maxReusedRanges {
		return nil
	}
	return (*rs)[:0]
}
