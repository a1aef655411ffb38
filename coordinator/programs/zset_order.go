package programs

import (
	"bytes"
	"sort"
)

// before reports whether e sorts before other in a sorted set. Neither score may be NaN.
func (e *zsetElement) before(other *zsetElement) bool {
	return e.score < other.score || e.score == other.score && bytes.Compare(e.member, other.member) < 0
}

// sortByScore sorts elements by score and member. It uses a merge sort, because the elements come from sorted inputs
// and therefore contain long ascending runs, which a merge sort passes in linear time.
func sortByScore(elements []zsetElement) {
	var s elementSorter
	s.sort(elements)
}

// elementSorter holds the scratch memory of a merge sort, which needs room for up to half of the elements.
type elementSorter struct{ scratch []zsetElement }

// maxInsertionSort is the length up to which an insertion sort is faster than merging.
const maxInsertionSort = 12

func (s *elementSorter) sort(list []zsetElement) {
	if len(list) <= maxInsertionSort {
		for i := 1; i < len(list); i++ {
			for j := i; j > 0 && list[j].before(&list[j-1]); j-- {
				list[j], list[j-1] = list[j-1], list[j]
			}
		}
		return
	}
	middle := len(list) / 2
	s.sort(list[:middle])
	s.sort(list[middle:])
	if list[middle].before(&list[middle-1]) {
		inPlace := sort.Search(middle, func(i int) bool { return list[middle].before(&list[i]) })
		s.merge(list[inPlace:], middle-inPlace)
	}
}

// merge sorts list, in which list[:middle] and list[middle:] are sorted.
func (s *elementSorter) merge(list []zsetElement, middle int) {
	s.scratch = append(s.scratch[:0], list[:middle]...)
	left, right := s.scratch, list[middle:]
	for ; len(left) > 0 && len(right) > 0; list = list[1:] {
		if right[0].before(&left[0]) {
			list[0], right = right[0], right[1:]
		} else {
			list[0], left = left[0], left[1:]
		}
	}
	copy(list, left) // any remainder of right is already in place
}
