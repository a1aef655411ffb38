package stats

import (
	"slices"
	"sync"
)

// Resolutions lists the resolutions at which history is kept. Step is the number of seconds per sample, and MaxSamples
// is the number of samples retained.
var Resolutions = [...]struct{ Step, MaxSamples int64 }{
	{1, 600},       // 10 minutes
	{10, 2160},     // 6 hours
	{60, 7 * 1440}, // 7 days
}

// History holds a node's samples at each resolution. It grows to 2.5 MB over a week. It is safe for concurrent use.
type History struct {
	mu             sync.Mutex
	windows        [len(Resolutions)]window
	baseline       *Baseline
	baselineMinute int64 // the minute in which baseline was computed
}

// window holds consecutive samples of one resolution.
type window struct {
	first   int64 // time of the first sample, in steps since the Unix epoch
	samples []Sample
	sum     Sample  // sum of the one-second samples that will form the next sample
	seconds float32 // number of samples in sum
}

// Add records the sample for a second, given in Unix time. Skipped seconds get empty samples.
func (h *History) Add(second int64, sample *Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.windows[0].put(second, sample, Resolutions[0].MaxSamples)
	for i := 1; i < len(Resolutions); i++ {
		w, step := &h.windows[i], Resolutions[i].Step
		w.sum.Add(sample)
		w.seconds++
		if (second+1)%step != 0 {
			continue
		}
		for v := range w.sum.Values {
			w.sum.Values[v] /= w.seconds
		}
		w.put(second/step, &w.sum, Resolutions[i].MaxSamples)
		w.sum, w.seconds = Sample{}, 0
	}
}

func (w *window) put(at int64, sample *Sample, limit int64) {
	next := w.first + int64(len(w.samples))
	if len(w.samples) == 0 || at >= next+limit {
		w.first, w.samples, next = at, w.samples[:0], at
	}
	if at < next {
		return // the clock went backwards; keep the earlier sample
	}
	w.samples = append(w.samples, make([]Sample, at-next)...)
	w.samples = append(w.samples, *sample)
	if excess := int64(len(w.samples)) - limit; excess > limit/8 { // trim in batches, because trimming copies the rest
		w.samples = slices.Delete(w.samples, 0, int(excess))
		w.first += excess
	}
}

// Series is a sequence of consecutive samples at one resolution.
type Series struct {
	Step    int64 // in seconds
	From    int64 // Unix time of the first sample
	Samples []Sample
}

// Since returns the samples taken at or after the Unix time from. resolution is an index into Resolutions; the result
// has at most that resolution's MaxSamples.
func (h *History) Since(resolution int, from int64) Series {
	h.mu.Lock()
	defer h.mu.Unlock()
	w, res := &h.windows[resolution], Resolutions[resolution]
	skip := max(from/res.Step-w.first, int64(len(w.samples))-res.MaxSamples, 0)
	skip = min(skip, int64(len(w.samples)))
	return Series{Step: res.Step, From: (w.first + skip) * res.Step, Samples: slices.Clone(w.samples[skip:])}
}

// Last returns the latest sample, or nil if there is none.
func (s *Series) Last() *Sample {
	if len(s.Samples) == 0 {
		return nil
	}
	return &s.Samples[len(s.Samples)-1]
}

// Add adds another node's series to s, matching samples by time.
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
	offset := int((other.From - s.From) / s.Step)
	if after := offset + len(other.Samples) - len(s.Samples); after > 0 {
		s.Samples = append(s.Samples, make([]Sample, after)...)
	}
	for i := range other.Samples {
		s.Samples[offset+i].Add(&other.Samples[i])
	}
}
