package timeseries

import (
	"math"
	"slices"
	"sort"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
)

// TWA depends on the nearest numbers around a bucket, which are the samples that are not NaN. They can lie outside the
// range, and filters do not apply to them.

// noSample stands for a missing number.
var noSample = gorilla.Sample{Time: -1, Value: math.NaN()}

func isNaN(s gorilla.Sample) bool { return math.IsNaN(s.Value) }

// neighbor returns the nearest number that is later or earlier than the time t in a bucket.
func (s *rangeScan) neighbor(b bucket, t int64, later bool) gorilla.Sample {
	switch {
	case t == noSample.Time, later && t == math.MaxInt64:
		return noSample
	case later:
		return s.around(t + 1)[1]
	}
	return s.around(min(t-1, b.From) + 1)[0] // A sample that a filter has removed from the bucket is no neighbor.
}

// isEnclosed reports whether there are numbers on both sides of an interval.
func (s *rangeScan) isEnclosed(from, to int64) bool {
	return !isNaN(s.around(from)[0]) && !isNaN(s.around(to)[1])
}

// interpolate returns the TWA of a bucket without numbers, which is NaN unless it has neighbors on both sides.
func (s *rangeScan) interpolate(b bucket) float64 {
	p, q := s.around(b.From)[0], s.around(b.End)[1]
	return (aggregate.Interpolate(p, q, uint64(b.From)) + aggregate.Interpolate(p, q, uint64(b.End))) / 2
}

// around returns the last number before the time t, and the first one that is not. It keeps the numbers of their
// chunks, so that a scan searches each part of a series only a few times.
func (s *rangeScan) around(t int64) [2]gorilla.Sample {
	if s.Neighbors[0].Time < t && t <= s.Neighbors[1].Time {
		return s.Neighbors
	}
	if len(s.numbers) == 0 || t <= s.numbers[0].Time || t > s.numbers[len(s.numbers)-1].Time {
		earlier := s.nearestNumbers(0, t-1, true, noSample)
		slices.Reverse(earlier)
		later := s.nearestNumbers(t, math.MaxInt64, false, gorilla.Sample{Time: math.MaxInt64, Value: math.NaN()})
		s.numbers = slices.Concat(earlier, later)
	}
	i := sort.Search(len(s.numbers), func(i int) bool { return s.numbers[i].Time >= t })
	s.Neighbors = [2]gorilla.Sample(s.numbers[i-1:])
	return s.Neighbors
}

// nearestNumbers returns the numbers in the first chunk of an interval that has any, and otherwise the sentinel. This
// search is not divided into slices, so a long run of NaN makes the step leave the event loop.
func (s *rangeScan) nearestNumbers(from, to int64, reverse bool, sentinel gorilla.Sample) []gorilla.Sample {
	var buf []gorilla.Sample
	for samples := range s.series.Samples(from, to, reverse, &buf) {
		s.work += chunkWork + len(samples)
		numbers := slices.DeleteFunc(samples, isNaN)
		if len(numbers) > 0 {
			return numbers
		}
		abandoned := exceedsBudget(s.c, s.work)
		if abandoned {
			break
		}
	}
	return []gorilla.Sample{sentinel}
}
