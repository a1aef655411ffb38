package zset

import "github.com/troupedb/troupe/shard/data/listpack"

// Window selects N consecutive elements of a sorted set, starting at rank First.
type Window struct{ First, N int }

// rankWindow returns the window between two inclusive ranks as given by a client. Negative ranks count from the end.
// With reverse, rank 0 is the greatest element.
func (z *ZSet) rankWindow(start, stop int64, reverse bool) Window {
	n := int64(z.Len())
	if start < 0 {
		start = max(start+n, 0)
	}
	if stop < 0 {
		stop += n
	}
	stop = min(stop, n-1)
	if start > stop {
		return Window{}
	}
	w := Window{First: int(start), N: int(stop - start + 1)}
	if reverse {
		w.First = int(n - 1 - stop)
	}
	return w
}

// limit applies a LIMIT clause to w. It skips offset elements and keeps the next count, or all the rest if count is
// negative. With reverse, it starts from the last element. A negative offset gives an empty window.
func (w Window) limit(offset, count int64, reverse bool) Window {
	if offset < 0 || offset >= int64(w.N) {
		return Window{}
	}
	remaining := int64(w.N) - offset
	if count < 0 || count > remaining {
		count = remaining
	}
	if reverse {
		return Window{First: w.First + int(remaining-count), N: int(count)}
	}
	return Window{First: w.First + int(offset), N: int(count)}
}

// walker iterates over the elements of a window:
//
//	for it := z.walk(w, reverse); it.remaining > 0; it.advance() { … }
type walker struct {
	Cursor
	remaining int
	reverse   bool
}

// walk returns a walker at the first element of a window, or at the last one if reverse is set.
func (z *ZSet) walk(w Window, reverse bool) walker {
	rank := w.First
	if reverse {
		rank += w.N - 1
	}
	return walker{Cursor: z.At(rank), remaining: w.N, reverse: reverse}
}

func (w *walker) advance() {
	w.remaining--
	if w.reverse {
		w.Prev()
	} else {
		w.Next()
	}
}

// between returns the window of the ranks in [first, end).
func between(first, end int) Window {
	if first >= end {
		return Window{}
	}
	return Window{first, end - first}
}

// scoreWindow returns the window of the elements whose scores are in r.
func (z *ZSet) scoreWindow(r *scoreRange) Window {
	if l := z.large; l != nil {
		return between(l.ranks.RankScore(r.min, r.minOpen), l.ranks.RankScore(r.max, !r.maxOpen))
	}
	first, end := 0, 0
	for off := z.pack.First(); off != listpack.None; off = packNext(z.pack, off) {
		score := packScore(z.pack, off)
		if !r.belowMax(score) {
			break
		}
		if end++; !r.aboveMin(score) {
			first++
		}
	}
	return between(first, end)
}

// lexWindow returns the window of the members in r. It is meant for sets in which all scores are equal. For a small set
// with different scores, it does what Redis does: it starts at the first member that satisfies the lower bound, and
// stops at the first member that exceeds the upper bound. If reverse is set, it scans from the end and the bounds swap
// roles.
func (z *ZSet) lexWindow(r *lexRange, reverse bool) Window {
	if r.empty() {
		return Window{}
	}
	if z.large != nil {
		return between(z.large.rankOf(&r.min, r.min.open), z.large.rankOf(&r.max, !r.max.open))
	}
	last := z.At(z.Len() - 1)
	cur := z.At(0)
	if !cur.Valid() || !r.aboveMin(last.Member()) || !r.belowMax(cur.Member()) {
		return Window{}
	}
	if reverse {
		return z.lexWindowReverse(r, &last)
	}
	first := 0
	for ; cur.Valid() && !r.aboveMin(cur.Member()); cur.Next() {
		first++
	}
	end := first
	for ; cur.Valid() && r.belowMax(cur.Member()); cur.Next() {
		end++
	}
	return between(first, end)
}

// lexWindowReverse implements lexWindow for a small set when reverse is set. cur must point to the last element.
func (z *ZSet) lexWindowReverse(r *lexRange, cur *Cursor) Window {
	end := z.Len()
	for ; cur.Valid() && !r.belowMax(cur.Member()); cur.Prev() {
		end--
	}
	first := end
	for ; cur.Valid() && r.aboveMin(cur.Member()); cur.Prev() {
		first--
	}
	return between(first, end)
}
