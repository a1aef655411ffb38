package stats

import (
	"slices"
	"sync"
)

// Spans are the resolutions that history is kept in: the seconds of each moment, and how many moments.
var Resolutions = [...]struct{ Step, Moments int64 }{
	{1, 600},       // 10 minutes
	{10, 2160},     // 6 hours
	{60, 7 * 1440}, // 7 days
}

// History has a node's moments, in each resolution: 2.5 MB after a week. Its methods may be called from any goroutine.
type History struct {
	mu             sync.Mutex
	windows        [len(Resolutions)]window
	baseline       *Baseline
	baselineMinute int64 // the minute in which usual was found
}

// span has moments that follow each other without a gap.
type window struct {
	first   int64 // the time of the first moment, in steps since 1970
	samples []Sample
	sum     Sample // of the seconds that are to become the next one
	seconds float32
}

// Add adds what was measured in a second, in Unix time. Seconds of which nothing is known are empty.
func (h *History) Add(second int64, m *Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.windows[0].put(second, m, Resolutions[0].Moments)
	for i := 1; i < len(Resolutions); i++ {
		s, step := &h.windows[i], Resolutions[i].Step
		s.sum.Add(m)
		if s.seconds++; (second+1)%step != 0 {
			continue
		}
		for v := range s.sum.Values {
			s.sum.Values[v] /= s.seconds
		}
		s.put(second/step, &s.sum, Resolutions[i].Moments)
		s.sum, s.seconds = Sample{}, 0
	}
}

func (s *window) put(at int64, m *Sample, limit int64) {
	next := s.first + int64(len(s.samples))
	if len(s.samples) == 0 || at >= next+limit {
		s.first, s.samples, next = at, s.samples[:0], at
	}
	if at < next {
		return // the clock was set back: what was measured first stays
	}
	s.samples = append(s.samples, make([]Sample, at-next)...)
	s.samples = append(s.samples, *m)
	if over := int64(len(s.samples)) - limit; over > limit/8 { // not at each, as the rest is copied
		s.samples = slices.Delete(s.samples, 0, int(over))
		s.first += over
	}
}

// Series are moments of one resolution that follow each other.
type Series struct {
	Step    int64 // in seconds
	From    int64 // Unix time of the first moment
	Samples []Sample
}

// Since returns the moments of a resolution (an index of Spans) from a Unix time on, at most as many as Spans says.
func (h *History) Since(resolution int, from int64) Series {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, of := &h.windows[resolution], Resolutions[resolution]
	skip := max(from/of.Step-s.first, int64(len(s.samples))-of.Moments, 0)
	skip = min(skip, int64(len(s.samples)))
	return Series{Step: of.Step, From: (s.first + skip) * of.Step, Samples: slices.Clone(s.samples[skip:])}
}

// Last returns the latest moment, nil if there is none.
func (s *Series) Last() *Sample {
	if len(s.Samples) == 0 {
		return nil
	}
	return &s.Samples[len(s.Samples)-1]
}

// Add adds what another node has measured at the same times.
func (s *Series) Add(other *Series) {
	if len(other.Samples) == 0 {
		return
	}
	if len(s.Samples) == 0 {
		*s = Series{other.Step, other.From, slices.Clone(other.Samples)}
		return
	}
	if before := (s.From - other.From) / s.Step; before > 0 {
		s.Samples = slices.Insert(s.Samples, 0, make([]Sample, before)...)
		s.From = other.From
	}
	at := int((other.From - s.From) / s.Step)
	if after := at + len(other.Samples) - len(s.Samples); after > 0 {
		s.Samples = append(s.Samples, make([]Sample, after)...)
	}
	for i := range other.Samples {
		s.Samples[at+i].Add(&other.Samples[i])
	}
}
