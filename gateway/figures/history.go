package figures

import (
	"slices"
	"sync"
)

// Spans are the resolutions that history is kept in: the seconds of each moment, and how many moments.
var Spans = [...]struct{ Step, Moments int64 }{
	{1, 600},       // 10 minutes
	{10, 2160},     // 6 hours
	{60, 7 * 1440}, // 7 days
}

// History has a node's moments, in each resolution: 2.5 MB after a week. Its methods may be called from any goroutine.
type History struct {
	mu      sync.Mutex
	spans   [len(Spans)]span
	usual   *Usual
	usualAt int64 // the minute in which usual was found
}

// span has moments that follow each other without a gap.
type span struct {
	first   int64 // the time of the first moment, in steps since 1970
	moments []Moment
	sum     Moment // of the seconds that are to become the next one
	seconds float32
}

// Add adds what was measured in a second, in Unix time. Seconds of which nothing is known are empty.
func (h *History) Add(second int64, m *Moment) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.spans[0].put(second, m, Spans[0].Moments)
	for i := 1; i < len(Spans); i++ {
		s, step := &h.spans[i], Spans[i].Step
		s.sum.Add(m)
		if s.seconds++; (second+1)%step != 0 {
			continue
		}
		for v := range s.sum.Values {
			s.sum.Values[v] /= s.seconds
		}
		s.put(second/step, &s.sum, Spans[i].Moments)
		s.sum, s.seconds = Moment{}, 0
	}
}

func (s *span) put(at int64, m *Moment, most int64) {
	next := s.first + int64(len(s.moments))
	if len(s.moments) == 0 || at >= next+most {
		s.first, s.moments, next = at, s.moments[:0], at
	}
	if at < next {
		return // the clock was set back: what was measured first stays
	}
	s.moments = append(s.moments, make([]Moment, at-next)...)
	s.moments = append(s.moments, *m)
	if over := int64(len(s.moments)) - most; over > most/8 { // not at each, as the rest is copied
		s.moments = slices.Delete(s.moments, 0, int(over))
		s.first += over
	}
}

// Series are moments of one resolution that follow each other.
type Series struct {
	Step    int64 // in seconds
	From    int64 // Unix time of the first moment
	Moments []Moment
}

// Since returns the moments of a resolution (an index of Spans) from a Unix time on, at most as many as Spans says.
func (h *History) Since(resolution int, from int64) Series {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, of := &h.spans[resolution], Spans[resolution]
	skip := max(from/of.Step-s.first, int64(len(s.moments))-of.Moments, 0)
	skip = min(skip, int64(len(s.moments)))
	return Series{Step: of.Step, From: (s.first + skip) * of.Step, Moments: slices.Clone(s.moments[skip:])}
}

// Last returns the latest moment, nil if there is none.
func (s *Series) Last() *Moment {
	if len(s.Moments) == 0 {
		return nil
	}
	return &s.Moments[len(s.Moments)-1]
}

// Add adds what another node has measured at the same times.
func (s *Series) Add(other *Series) {
	if len(other.Moments) == 0 {
		return
	}
	if len(s.Moments) == 0 {
		*s = Series{other.Step, other.From, slices.Clone(other.Moments)}
		return
	}
	if before := (s.From - other.From) / s.Step; before > 0 {
		s.Moments = slices.Insert(s.Moments, 0, make([]Moment, before)...)
		s.From = other.From
	}
	at := int((other.From - s.From) / s.Step)
	if after := at + len(other.Moments) - len(s.Moments); after > 0 {
		s.Moments = append(s.Moments, make([]Moment, after)...)
	}
	for i := range other.Moments {
		s.Moments[at+i].Add(&other.Moments[i])
	}
}
