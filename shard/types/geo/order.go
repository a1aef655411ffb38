package geo

import (
	"math/bits"
	"slices"
)

// SortFirst moves the n smallest elements of list to its front, in order, and returns them. If n is 0 or exceeds the
// length, it sorts and returns all elements.
//
// Equal elements end up as in Redis, because Redis replicates GEOSEARCHSTORE verbatim, and a live import must store the
// same members. Redis keeps their order if it returns all results. Otherwise it uses the quicksort of Bentley and
// McIlroy ("Engineering a Sort Function", 1993), and skips the partitions beyond the first n elements.
func SortFirst[T any](list []T, n int64, compare func(a, b T) int) []T {
	if n == 0 || n >= int64(len(list)) {
		slices.SortStableFunc(list, compare)
		return list
	}
	partialSorter[T](compare).sort(list, int(n), maxDepthFactor*bits.Len(uint(len(list))))
	return list[:n]
}

const (
	// minPartition and maxSingleMedian are the thresholds of Bentley and McIlroy: a shorter list is sorted by
	// insertion, and a longer list takes its pivot from nine elements instead of three.
	minPartition    = 7
	maxSingleMedian = 40
	// maxDepthFactor times the logarithm of the length limits the recursion, so that positions that were chosen to
	// defeat the choice of pivots cannot cause quadratic work.
	maxDepthFactor = 4
)

// partialSorter is the comparison function of a partial quicksort.
type partialSorter[T any] func(a, b T) int

// sort puts the n smallest elements in order at the front of list. It partitions at most depth more times in a row.
func (compare partialSorter[T]) sort(list []T, n, depth int) {
	switch {
	case n <= 0:
	case len(list) < minPartition || depth == 0:
		slices.SortStableFunc(list, compare)
	default:
		less, greater := compare.partition(list)
		compare.sort(list[:less], n, depth-1)
		compare.sort(list[len(list)-greater:], n-(len(list)-greater), depth-1)
	}
}

// partition moves the elements that are less than a pivot to the front of list, and the greater ones to the back. It
// returns the size of each group.
func (compare partialSorter[T]) partition(list []T) (less, greater int) {
	swap := func(i, j int) { list[i], list[j] = list[j], list[i] }
	swap(0, compare.pivot(list))
	// The elements in list[left:right+1] have not been examined. Those that equal the pivot gather at both ends, in
	// list[:equalEnd] and list[equalStart:].
	left, right := 1, len(list)-1
	equalEnd, equalStart := 1, len(list)
	for {
		for ; left <= right; left++ {
			if c := compare(list[left], list[0]); c > 0 {
				break
			} else if c == 0 {
				swap(equalEnd, left)
				equalEnd++
			}
		}
		for ; left <= right; right-- {
			if c := compare(list[right], list[0]); c < 0 {
				break
			} else if c == 0 {
				equalStart--
				swap(equalStart, right)
			}
		}
		if left > right {
			break
		}
		swap(left, right)
		left, right = left+1, right-1
	}
	less, greater = left-equalEnd, equalStart-left
	swapEnds(list[:left], min(equalEnd, less))
	swapEnds(list[left:], min(greater, len(list)-equalStart))
	return less, greater
}

// swapEnds exchanges the first n elements of list with the last n.
func swapEnds[T any](list []T, n int) {
	for i, j := 0, len(list)-n; i < n; i, j = i+1, j+1 {
		list[i], list[j] = list[j], list[i]
	}
}

// pivot returns the index of an estimate of the median.
func (compare partialSorter[T]) pivot(list []T) int {
	first, middle, last := 0, len(list)/2, len(list)-1
	if len(list) == minPartition {
		return middle
	}
	if step := len(list) / 8; len(list) > maxSingleMedian {
		first = compare.median(list, first, first+step, first+2*step)
		middle = compare.median(list, middle-step, middle, middle+step)
		last = compare.median(list, last-2*step, last-step, last)
	}
	return compare.median(list, first, middle, last)
}

// median returns the index of the median of three elements. Its choice among equal elements affects the result.
func (compare partialSorter[T]) median(list []T, i, j, k int) int {
	rising, next := compare(list[i], list[j]) < 0, compare(list[j], list[k])
	switch {
	case rising && next < 0, !rising && next > 0:
		return j
	case rising == (compare(list[i], list[k]) < 0):
		return k
	}
	return i
}
