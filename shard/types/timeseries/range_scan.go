package timeseries

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// rangeScan reads one slice of a range. The shard keeps nothing between slices, during which the key stays locked.
type rangeScan struct {
	Range
	flags    RangeFlags
	reverse  bool
	weighted bool // whether TWA is among the functions

	rangeCursor
	accumulators []aggregate.Accumulator // of the open bucket

	c             *engine.Ctx
	series        *Series
	numbers       []gorilla.Sample // see around
	work, maxWork int              // in samples, like Series.Work
	out           reply.Writer
	err           reply.Error
}

// rangeCursor is what a slice passes on to the next one, together with the accumulators. A negative time lies beyond
// the end of the range.
type rangeCursor struct {
	Remaining int64 // the number of rows that COUNT still allows
	Unread    int64 // the time at which reading continues
	Unwritten int64 // the time that follows the last bucket with a row

	Open              bucket
	IsOpen, HasOpened bool
	Previous          gorilla.Sample    // the last number in Open, or noSample
	LastValue         float64           // the last number so far, which LAST repeats in empty buckets
	Neighbors         [2]gorilla.Sample // the last result of around
}

// start prepares the slice that begins at a cursor.
func (s *rangeScan) start(cursor fields) {
	for _, f := range s.Funcs {
		s.accumulators = append(s.accumulators, aggregate.Accumulator{Func: f})
	}
	if len(cursor) > 0 {
		cursor.readStruct(&s.rangeCursor)
		cursor.readStruct(s.accumulators)
		return
	}
	s.rangeCursor = rangeCursor{Remaining: s.Count, Unread: s.From, Unwritten: s.From, LastValue: math.NaN()}
	if s.reverse {
		s.Unread, s.Unwritten = s.To, s.To
	}
}

// run writes the rows of the slice, and reports whether it is the last one. Every slice makes progress.
func (s *rangeScan) run(latest []byte) (finished bool) {
	if s.Unread >= 0 {
		complete := s.readSamples(latest)
		if !complete {
			return s.Remaining == 0
		}
		s.Unread = -1
	}
	return s.finishBuckets()
}

// readSamples handles the unread samples. It returns false if it has stopped early.
func (s *rangeScan) readSamples(latest []byte) bool {
	from, to := s.Unread, s.To
	if s.reverse {
		from, to = s.From, s.Unread
	}
	if len(s.times) > 0 {
		from, to = max(from, s.times[0]), min(to, s.times[len(s.times)-1])
	}
	var extra []gorilla.Sample
	if len(latest) > 0 {
		sample := DecodeSample(latest)
		if from <= sample.Time && sample.Time <= to && s.series.isAfterLast(sample.Time) {
			extra = append(extra, sample)
		}
	}
	if s.reverse {
		return s.consume(extra) && s.readChunks(from, to)
	}
	return s.readChunks(from, to) && s.consume(extra)
}

func (s *rangeScan) readChunks(from, to int64) bool {
	b := buffersOf(s.c)
	defer b.trim()
	for samples := range s.series.Samples(from, to, s.reverse, &b.samples) {
		more := s.consume(samples)
		if !more {
			return false
		}
	}
	return true
}

// samplesPerCheck is the number of samples after which a scan checks whether its slice has ended.
const samplesPerCheck = 256

// consume filters samples, and writes or aggregates them. It returns false if the slice has ended.
func (s *rangeScan) consume(all []gorilla.Sample) bool {
	for samples := range slices.Chunk(all, min(samplesPerCheck, s.maxWork/samplesPerElement)) {
		if s.work >= s.maxWork {
			s.Unread = samples[0].Time
			return false
		}
		s.work += chunkWork + len(samples)*max(len(s.Funcs), 1)
		if s.FiltersValues || len(s.times) > 0 {
			samples = slices.DeleteFunc(samples, s.excludes)
		}
		more := true
		if len(s.Funcs) > 0 {
			more = s.aggregate(samples)
		} else {
			for _, sample := range samples {
				s.writeRow(sample.Time, sample.Value)
			}
		}
		if !more || s.Remaining == 0 {
			return false
		}
	}
	return true
}

// excludes reports whether a filter removes the sample. FILTER_BY_VALUE always removes NaN.
func (r *Range) excludes(sample gorilla.Sample) bool {
	_, isListed := slices.BinarySearch(r.times, sample.Time)
	isWithin := r.MinValue <= sample.Value && sample.Value <= r.MaxValue
	return len(r.times) > 0 && !isListed || r.FiltersValues && !isWithin
}

// writeRow writes a row, unless COUNT has been reached.
func (s *rangeScan) writeRow(time int64, values ...float64) {
	if s.Remaining == 0 {
		return
	}
	s.Remaining--
	s.work += samplesPerElement * len(values)
	if s.flags&Binary != 0 {
		s.out.Buf = AppendSample(s.out.Buf, gorilla.Sample{Time: time, Value: values[0]})
		return
	}
	s.out.Array(1 + len(values))
	s.out.Int(time)
	for _, value := range values {
		WriteValue(&s.out, value)
	}
}
