package stats

import (
	"math"
	"slices"
)

// Parameters of Trend.
const (
	minutesPerDay         = 24 * 60
	baselineRadiusMinutes = 30  // minutes before and after the same time of day
	minBaselineMinutes    = 10  // minimum history for a baseline
	growthMinutes         = 5   // memory growth is sustained if it occurs in two consecutive periods of this length
	p99Samples            = 3   // consecutive ten-second samples that must be slow for latency to count as high
	minCommands           = 100 // commands that a sample needs for its p99 latency to count
)

// Range is the 10th and 90th percentile of a set of per-minute values.
type Range [2]float64

// Baseline describes the normal load of a node or of the whole cluster.
type Baseline struct {
	Daily    bool  `json:"daily"` // from the same hour on earlier days; otherwise from the last hour
	Commands Range `json:"commands"`
	Out      Range `json:"out"`
	P99      Range `json:"p99"` // milliseconds
}

// Add adds another node's baseline. Rates are summed, and the higher latencies are kept.
func (b *Baseline) Add(other *Baseline) {
	b.Daily = b.Daily && other.Daily
	for i := range 2 {
		b.Commands[i] += other.Commands[i]
		b.Out[i] += other.Out[i]
		b.P99[i] = max(b.P99[i], other.P99[i])
	}
}

// Trend compares a node's current behavior with its history.
type Trend struct {
	Baseline *Baseline `json:"baseline"` // nil until there is enough history
	// P99 is the sustained p99 latency in milliseconds: the lowest value among the last p99Samples ten-second samples.
	P99    float64 `json:"p99"`
	Growth float64 `json:"growth"` // sustained memory growth over the last 10 minutes, in bytes per second
}

// Trend returns the trend at a Unix time.
func (h *History) Trend(now int64) (t Trend) {
	h.mu.Lock()
	defer h.mu.Unlock()
	minutes, tenSecondSamples := &h.windows[2], h.windows[1].samples
	if h.baselineMinute != now/60 {
		h.baselineMinute, h.baseline = now/60, minutes.baseline(now/60)
	}
	t.Baseline = h.baseline
	if len(tenSecondSamples) >= p99Samples {
		t.P99 = math.MaxFloat64
		for i := len(tenSecondSamples) - p99Samples; i < len(tenSecondSamples); i++ {
			t.P99 = min(t.P99, p99(&tenSecondSamples[i]))
		}
	}
	if last := len(minutes.samples) - 1; last >= 2*growthMinutes &&
		!slices.ContainsFunc(minutes.samples[last-2*growthMinutes:], isGap) {
		ago := func(spans int) float64 { return float64(minutes.samples[last-spans*growthMinutes].Values[Memory]) }
		t.Growth = max(0, min(ago(0)-ago(1), ago(1)-ago(2))) / (60 * growthMinutes)
	}
	return t
}

// p99 returns the 99th percentile in milliseconds, or 0 if the sample has too few commands.
func p99(s *Sample) float64 {
	commands := uint64(0)
	for _, n := range s.Latency {
		commands += uint64(n)
	}
	if commands < minCommands {
		return 0
	}
	return s.Latency.Quantile(0.99).Seconds() * 1000
}

// baseline computes the baseline from the per-minute window. now is in minutes since the Unix epoch.
func (w *window) baseline(now int64) *Baseline {
	var samples []Sample
	for minute := now - minutesPerDay; minute+baselineRadiusMinutes > w.first &&
		now-minute <= Resolutions[2].MaxSamples; minute -= minutesPerDay {
		samples = append(samples, w.between(minute-baselineRadiusMinutes, minute+baselineRadiusMinutes)...)
	}
	daily := len(samples) >= baselineRadiusMinutes
	if !daily {
		samples = w.between(now-2*baselineRadiusMinutes, now)
	}
	if len(samples) < minBaselineMinutes {
		return nil
	}
	rangeOf := func(value func(*Sample) float64) Range {
		values := make([]float64, len(samples))
		for i := range samples {
			values[i] = value(&samples[i])
		}
		slices.Sort(values)
		return Range{values[len(values)/10], values[len(values)-1-len(values)/10]}
	}
	return &Baseline{
		Daily: daily, P99: rangeOf(p99),
		Commands: rangeOf(func(sample *Sample) float64 { return float64(sample.Values[Commands]) }),
		Out:      rangeOf(func(sample *Sample) float64 { return float64(sample.Values[BytesOut]) }),
	}
}

// isGap reports whether a sample stands for a time at which the node was not running.
func isGap(s Sample) bool { return s == Sample{} }

// between returns the samples in [from, to) that are not gaps, with both times in steps since the Unix epoch.
func (w *window) between(from, to int64) []Sample {
	index := func(at int64) int64 { return min(max(at-w.first, 0), int64(len(w.samples))) }
	return slices.DeleteFunc(slices.Clone(w.samples[index(from):index(to)]), isGap)
}
