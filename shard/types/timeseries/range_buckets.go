package timeseries

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// A scan visits buckets in the order of its query, to which the words "previous" and "next" refer. That order also
// decides what FIRST and LAST return, as it does in the module.

// bucket describes the part of a bucket that lies within the range.
type bucket struct {
	Start    int64 // the start of the whole bucket
	From, To int64 // inclusive
	End      int64 // where TWA stops measuring: at the start of the following bucket or at the end of the range
}

func (s *rangeScan) bucketOf(t int64) bucket {
	start, end, limit := s.Buckets.Start(t), s.Buckets.End(t), uint64(s.To)
	return bucket{Start: start, From: max(start, s.From), To: int64(min(end-1, limit)), End: int64(min(end, limit))}
}

func (b *bucket) contains(t int64) bool { return b.From <= t && t <= b.To }

// beyond returns the time just before or after the bucket. It is negative if there is none.
func (b *bucket) beyond(earlier bool) int64 {
	if earlier {
		return b.From - 1
	}
	return b.To + 1
}

// aggregate adds samples to their buckets. It returns false if the slice ends among the empty buckets before a sample.
func (s *rangeScan) aggregate(samples []gorilla.Sample) bool {
	for len(samples) > 0 && s.Remaining > 0 {
		if first := samples[0]; !s.IsOpen || !s.Open.contains(first.Time) {
			s.closeBucket(first)
			next := s.bucketOf(first.Time)
			filled := s.fill(next.beyond(!s.reverse))
			if !filled {
				s.Unread = first.Time
				return false
			}
			s.openBucket(next, first)
		}
		n := 1
		for n < len(samples) && s.Open.contains(samples[n].Time) {
			n++
		}
		s.accumulate(samples[:n])
		samples = samples[n:]
	}
	return true
}

// overflowWork is the cost of adding a sample to an average whose sum has overflowed.
const overflowWork = 32

// accumulate adds samples to the open bucket.
func (s *rangeScan) accumulate(samples []gorilla.Sample) {
	for i := range s.accumulators {
		s.accumulators[i].Add(samples...)
		if s.accumulators[i].Overflowed {
			s.work += overflowWork * len(samples)
		}
	}
	for _, sample := range slices.Backward(samples) {
		if !isNaN(sample) {
			s.Previous, s.LastValue = sample, sample.Value
			return
		}
	}
}

// openBucket starts the bucket of the given sample.
func (s *rangeScan) openBucket(b bucket, first gorilla.Sample) {
	if s.weighted && !s.HasOpened {
		s.Previous = s.neighbor(b, first.Time, s.reverse)
	}
	for i := range s.accumulators {
		s.accumulators[i].Enter(s.Previous, b.edge(s.reverse))
	}
	s.Open, s.IsOpen, s.HasOpened, s.Previous = b, true, true, noSample
}

// edge returns the later or the earlier end of the bucket, for TWA.
func (b *bucket) edge(later bool) uint64 {
	if later {
		return uint64(b.End)
	}
	return uint64(b.From)
}

// closeBucket writes the open bucket, if there is one. next is the sample that follows it.
func (s *rangeScan) closeBucket(next gorilla.Sample) {
	if !s.IsOpen {
		return
	}
	hasRow := s.Empty
	for i := range s.accumulators {
		s.accumulators[i].Leave(next, s.Open.edge(!s.reverse))
		hasRow = hasRow || !s.accumulators[i].Empty()
	}
	if hasRow {
		s.writeBucket(s.Open)
	}
	for i, f := range s.Funcs {
		s.accumulators[i] = aggregate.Accumulator{Func: f}
	}
	s.IsOpen = false
}

// finishBuckets writes what is left after the last sample. It returns false if the slice ends first.
func (s *rangeScan) finishBuckets() bool {
	if !s.weighted {
		s.closeBucket(noSample)
		return true
	}
	if s.IsOpen {
		s.closeBucket(s.neighbor(s.Open, s.Previous.Time, !s.reverse))
	}
	if s.reverse {
		return s.fill(s.From)
	}
	return s.fill(s.To)
}

// minRowBytes is the size of the shortest row. It lets a query with far too many empty buckets fail at once.
const minRowBytes = len("*2\r\n:0\r\n+0\r\n")

// fill writes the empty buckets up to the given time if the query has the option EMPTY. A bucket is written only if it
// lies between two samples that the query selects or, for TWA, between any two samples that are not NaN. fill returns
// false if it must continue in the next slice.
func (s *rangeScan) fill(until int64) bool {
	from, to := s.Unwritten, until
	if s.reverse {
		from, to = to, from
	}
	if !s.Empty || from < 0 || from > to || !s.weighted && !s.HasOpened || s.weighted && !s.isEnclosed(from, to) {
		return true
	}
	if min((to-from)/s.Buckets.Duration, s.Remaining) > int64(s.c.Cfg.ReplyLimit(engine.Normal)/minRowBytes) {
		s.err = reply.ErrTooLarge
		return false
	}
	for s.Remaining > 0 && from <= s.Unwritten && s.Unwritten <= to {
		s.writeBucket(s.bucketOf(s.Unwritten))
		if s.work >= s.maxWork {
			return false
		}
	}
	return true
}

// writeBucket writes the results of the accumulators.
func (s *rangeScan) writeBucket(b bucket) {
	var values [maxRangeFuncs]float64
	for i := range s.accumulators {
		switch a := &s.accumulators[i]; {
		case a.Func == aggregate.Last:
			values[i] = s.LastValue
		case a.Func == aggregate.TWA && a.Empty():
			values[i] = s.interpolate(b)
		default:
			values[i] = a.Result()
		}
	}
	s.writeRow(b.Start+min(s.Offset, math.MaxInt64-b.Start), values[:len(s.Funcs)]...)
	s.Unwritten = b.beyond(s.reverse)
}
