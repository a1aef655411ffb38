package timeseries

import (
	"iter"
	"slices"

	"github.com/troupedb/troupe/shard/data/gorilla"
)

// Last returns the latest sample. If there is none, it returns the zero sample and false.
func (s *Series) Last() (last gorilla.Sample, ok bool) {
	if s.last == nil {
		return last, false
	}
	return s.last.Last, true
}

// retainedFrom returns the earliest timestamp that retention does not hide.
func (s *Series) retainedFrom() int64 {
	if s.retention == 0 || s.last == nil {
		return 0
	}
	return max(0, s.last.Last.Time-s.retention)
}

// Samples iterates over the samples in [from, to] that retention does not hide, in ascending or, with reverse, in
// descending order. It yields one batch for each chunk that has any. The batch is in *buf, and the caller may modify
// it. The series must not change meanwhile.
func (s *Series) Samples(from, to int64, reverse bool, buf *[]gorilla.Sample) iter.Seq[[]gorilla.Sample] {
	return func(yield func([]gorilla.Sample) bool) {
		after, to := max(from, s.retainedFrom())-1, to
		for c := range s.chunksIn(after+1, to, reverse) {
			*buf = c.AppendSamples((*buf)[:0], after+1, to)
			if reverse {
				slices.Reverse(*buf)
				to = c.First.Time - 1
			} else {
				after = max(after, c.Last.Time)
			}
			if len(*buf) > 0 && !yield(*buf) || after >= to {
				return
			}
		}
	}
}

// firstIn returns the first sample that Samples would yield.
func (s *Series) firstIn(from, to int64, reverse bool, b *buffers) (first gorilla.Sample, ok bool) {
	for batch := range s.Samples(from, to, reverse, &b.samples) {
		return batch[0], true
	}
	return first, false
}

// chunkWork is the number of samples that can be decoded in the time that it takes to reach a chunk.
const chunkWork = 32

// Work estimates the cost of reading [from, to], in samples. It stops counting above limit.
func (s *Series) Work(from, to int64, limit int) (work int) {
	for c := range s.chunksIn(from, to, false) {
		work += chunkWork + int(c.Count)
		if work > limit {
			break
		}
	}
	return work
}

// isAfterLast reports whether a sample with the given timestamp would be appended.
func (s *Series) isAfterLast(time int64) bool { return s.last == nil || time > s.last.Last.Time }

// put adds a sample at any time. It returns false, and changes nothing, if the policy refuses a duplicate.
func (s *Series) put(sample gorilla.Sample, policy duplicatePolicy, b *buffers) (ok bool) {
	if s.isAfterLast(sample.Time) {
		s.appendSample(sample, b)
		return true
	}
	c := s.chunkAt(sample.Time)
	kept, rest := c.Split(sample.Time, b.samples[:0])
	if len(rest) == 0 || rest[0].Time != sample.Time {
		rest, ok = slices.Insert(rest, 0, sample), true
	} else {
		rest[0].Value, ok = policy.resolve(rest[0].Value, sample.Value)
	}
	if ok {
		s.rewrite(c, kept, rest, b)
	}
	b.samples = rest
	b.trim()
	return ok
}

// appendSample adds a sample that is later than all others.
func (s *Series) appendSample(sample gorilla.Sample, b *buffers) {
	if s.last == nil || !s.tryRewrite(s.last, s.last.State, []gorilla.Sample{sample}, s.fullSize(), b) {
		s.dropExpired()
		c := gorilla.NewChunk(sample)
		s.putChunk(&c)
	}
}

// tryRewrite replaces the samples of a chunk after the prefix with the state st, which must not be empty. It returns
// false, and changes nothing, if the chunk would then exceed maxSize.
func (s *Series) tryRewrite(c *gorilla.Chunk, st gorilla.State, rest []gorilla.Sample, maxSize int, b *buffers) bool {
	offset, tail := c.Resume(&st, b.text)
	for _, sample := range rest {
		tail = st.Append(tail, sample)
	}
	b.text = tail
	if s.sizeOf(&st) > maxSize {
		return false
	}
	s.replaceTail(c, offset, tail, &st, b)
	return true
}

// rewrite replaces the samples of a chunk after the prefix kept. It splits or drops the chunk if necessary.
func (s *Series) rewrite(c *gorilla.Chunk, kept gorilla.State, rest []gorilla.Sample, b *buffers) {
	if kept.Count > 0 {
		if s.tryRewrite(c, kept, rest, s.splitSize(), b) {
			return
		}
		rest = append(c.AppendSamples(nil, 0, kept.Last.Time), rest...)
	}
	s.dropChunk(c.First.Time)
	if len(rest) > 0 {
		s.putSamples(rest, b)
	}
}

// putSamples stores samples as a new chunk or, if they are too many, as several.
func (s *Series) putSamples(samples []gorilla.Sample, b *buffers) {
	c := gorilla.NewChunk(samples[0])
	b.text = b.text[:0]
	for _, sample := range samples[1:] {
		b.text = c.Append(b.text, sample)
	}
	if s.sizeOf(&c.State) > s.splitSize() {
		half := (len(samples) + 1) / 2
		s.putSamples(samples[:half], b)
		s.putSamples(samples[half:], b)
		return
	}
	c.Data = append([]byte(nil), b.text...)
	s.putChunk(&c)
}

// maxExpiredChunks is the most chunks that a series drops when it starts a new one.
const maxExpiredChunks = 256

// dropExpired drops chunks whose samples are all hidden by retention.
func (s *Series) dropExpired() {
	for range maxExpiredChunks {
		first, c, ok := s.chunks.Min()
		if !ok || c.Last.Time >= s.retainedFrom() {
			return
		}
		s.dropChunk(first)
	}
}

// deleteRange removes the samples in [from, to], including those that retention hides, and returns their number.
func (s *Series) deleteRange(from, to int64, b *buffers) (deleted int64) {
	before := s.stored
	for _, c := range slices.Collect(s.chunksIn(from, to, false)) {
		if current, _ := s.chunks.Get(c.First.Time); current != c {
			continue // Only an overlapping chunk can have been replaced.
		}
		if from <= c.First.Time && c.Last.Time <= to {
			s.dropChunk(c.First.Time)
			continue
		}
		kept, rest := c.Split(from, nil)
		s.rewrite(c, kept, slices.DeleteFunc(rest, func(sample gorilla.Sample) bool { return sample.Time <= to }), b)
	}
	return before - s.stored
}
