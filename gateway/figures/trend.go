package figures

import (
	"math"
	"slices"
)

// Spans of time that a Trend is made of.
const (
	minutesOfDay  = 24 * 60
	aroundMinutes = 30 // before and after this time of day
	leastMinutes  = 10 // with fewer nothing is usual yet
	growthMinutes = 5  // memory must have grown in each of two such spans
	slowSteps     = 3  // of ten seconds, for which commands must have been slow
	leastCommands = 100
)

// Range is from the 10th to the 90th percentile of some minutes.
type Range [2]float64

// Usual is what a node, or all together, usually do.
type Usual struct {
	Daily    bool  `json:"daily"` // at this hour of earlier days; else in the last hour
	Commands Range `json:"commands"`
	Out      Range `json:"out"`
	P99      Range `json:"p99"` // milliseconds
}

// Add adds what is usual for another node.
func (u *Usual) Add(other *Usual) {
	u.Daily = u.Daily && other.Daily
	for i := range 2 {
		u.Commands[i] += other.Commands[i]
		u.Out[i] += other.Out[i]
		u.P99[i] = max(u.P99[i], other.P99[i])
	}
}

// Trend compares a node's present with its past.
type Trend struct {
	Usual  *Usual  `json:"usual"`  // nil: it has not run for long enough
	P99    float64 `json:"p99"`    // milliseconds that the 99th percentile was at least, all through the last 30 seconds
	Growth float64 `json:"growth"` // bytes a second by which its memory has grown at least, all through the last 10 minutes
}

// Trend returns the trend at a Unix time.
func (h *History) Trend(now int64) (t Trend) {
	h.mu.Lock()
	defer h.mu.Unlock()
	minutes, tens := &h.spans[2], h.spans[1].moments
	if h.usualAt != now/60 {
		h.usualAt, h.usual = now/60, minutes.usual(now/60)
	}
	if t.Usual = h.usual; len(tens) >= slowSteps {
		t.P99 = math.MaxFloat64
		for i := len(tens) - slowSteps; i < len(tens); i++ {
			t.P99 = min(t.P99, p99(&tens[i]))
		}
	}
	if last := len(minutes.moments) - 1; last >= 2*growthMinutes {
		ago := func(spans int) float64 { return float64(minutes.moments[last-spans*growthMinutes].Values[Memory]) }
		t.Growth = max(0, min(ago(0)-ago(1), ago(1)-ago(2))) / (60 * growthMinutes)
	}
	return t
}

// p99 is in milliseconds, and 0 if there were too few commands to tell.
func p99(m *Moment) float64 {
	commands := uint64(0)
	for _, n := range m.Took {
		commands += uint64(n)
	}
	if commands < leastCommands {
		return 0
	}
	return m.Took.Percentile(0.99).Seconds() * 1000
}

// usual is for the span of minutes; now is in minutes since 1970.
func (s *span) usual(now int64) *Usual {
	var like []Moment
	for then := now - minutesOfDay; then+aroundMinutes > s.first && now-then <= Spans[2].Moments; then -= minutesOfDay {
		like = append(like, s.between(then-aroundMinutes, then+aroundMinutes)...)
	}
	daily := len(like) >= aroundMinutes
	if !daily {
		like = s.between(now-2*aroundMinutes, now)
	}
	if len(like) < leastMinutes {
		return nil
	}
	rangeOf := func(value func(*Moment) float64) Range {
		values := make([]float64, len(like))
		for i := range like {
			values[i] = value(&like[i])
		}
		slices.Sort(values)
		return Range{values[len(values)/10], values[len(values)-1-len(values)/10]}
	}
	return &Usual{
		Daily: daily, P99: rangeOf(p99),
		Commands: rangeOf(func(m *Moment) float64 { return float64(m.Values[Commands]) }),
		Out:      rangeOf(func(m *Moment) float64 { return float64(m.Values[Out]) }),
	}
}

// between returns the moments from one time up to another, both in steps since 1970.
func (s *span) between(from, to int64) []Moment {
	index := func(at int64) int64 { return min(max(at-s.first, 0), int64(len(s.moments))) }
	return s.moments[index(from):index(to)]
}
