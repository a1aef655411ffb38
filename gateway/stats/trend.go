package stats

import (
	"math"
	"slices"
)

// Spans of time that a Trend is made of.
const (
	minutesPerDay         = 24 * 60
	baselineRadiusMinutes = 30 // before and after this time of day
	minBaselineMinutes    = 10 // with fewer nothing is usual yet
	growthMinutes         = 5  // memory must have grown in each of two such spans
	slowSteps             = 3  // of ten seconds, for which commands must have been slow
	minCommands           = 100
)

// Range is from the 10th to the 90th percentile of some minutes.
type Range [2]float64

// Usual is what a node, or all together, usually do.
type Baseline struct {
	Daily    bool  `json:"daily"` // at this hour of earlier days; else in the last hour
	Commands Range `json:"commands"`
	Out      Range `json:"out"`
	P99      Range `json:"p99"` // milliseconds
}

// Add adds what is usual for another node.
func (u *Baseline) Add(other *Baseline) {
	u.Daily = u.Daily && other.Daily
	for i := range 2 {
		u.Commands[i] += other.Commands[i]
		u.Out[i] += other.Out[i]
		u.P99[i] = max(u.P99[i], other.P99[i])
	}
}

// Trend compares a node's present with its past.
type Trend struct {
	Baseline *Baseline `json:"usual"`  // nil: it has not run for long enough
	P99      float64   `json:"p99"`    // milliseconds that the 99th percentile was at least, all through the last 30 seconds
	Growth   float64   `json:"growth"` // bytes a second by which its memory has grown at least, all through the last 10 minutes
}

// Trend returns the trend at a Unix time.
func (h *History) Trend(now int64) (t Trend) {
	h.mu.Lock()
	defer h.mu.Unlock()
	minutes, tens := &h.windows[2], h.windows[1].samples
	if h.baselineMinute != now/60 {
		h.baselineMinute, h.baseline = now/60, minutes.baseline(now/60)
	}
	if t.Baseline = h.baseline; len(tens) >= slowSteps {
		t.P99 = math.MaxFloat64
		for i := len(tens) - slowSteps; i < len(tens); i++ {
			t.P99 = min(t.P99, p99(&tens[i]))
		}
	}
	if last := len(minutes.samples) - 1; last >= 2*growthMinutes {
		ago := func(spans int) float64 { return float64(minutes.samples[last-spans*growthMinutes].Values[Memory]) }
		t.Growth = max(0, min(ago(0)-ago(1), ago(1)-ago(2))) / (60 * growthMinutes)
	}
	return t
}

// p99 is in milliseconds, and 0 if there were too few commands to tell.
func p99(m *Sample) float64 {
	commands := uint64(0)
	for _, n := range m.Latency {
		commands += uint64(n)
	}
	if commands < minCommands {
		return 0
	}
	return m.Latency.Percentile(0.99).Seconds() * 1000
}

// usual is for the span of minutes; now is in minutes since 1970.
func (s *window) baseline(now int64) *Baseline {
	var comparable []Sample
	for then := now - minutesPerDay; then+baselineRadiusMinutes > s.first && now-then <= Resolutions[2].Moments; then -= minutesPerDay {
		comparable = append(comparable, s.between(then-baselineRadiusMinutes, then+baselineRadiusMinutes)...)
	}
	daily := len(comparable) >= baselineRadiusMinutes
	if !daily {
		comparable = s.between(now-2*baselineRadiusMinutes, now)
	}
	if len(comparable) < minBaselineMinutes {
		return nil
	}
	rangeOf := func(value func(*Sample) float64) Range {
		values := make([]float64, len(comparable))
		for i := range comparable {
			values[i] = value(&comparable[i])
		}
		slices.Sort(values)
		return Range{values[len(values)/10], values[len(values)-1-len(values)/10]}
	}
	return &Baseline{
		Daily: daily, P99: rangeOf(p99),
		Commands: rangeOf(func(m *Sample) float64 { return float64(m.Values[Commands]) }),
		Out:      rangeOf(func(m *Sample) float64 { return float64(m.Values[BytesOut]) }),
	}
}

// between returns the moments from one time up to another, both in steps since 1970.
func (s *window) between(from, to int64) []Sample {
	index := func(at int64) int64 { return min(max(at-s.first, 0), int64(len(s.samples))) }
	return s.samples[index(from):index(to)]
}
