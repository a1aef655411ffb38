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

// History holds a node's samples at each resolution. It grows to 3 MB over a week. It is safe for concurrent use.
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
	sumAt   int64   // the time of the sample that sum will form, in steps since the Unix epoch
}

// Add records the sample for a second, given in Unix time. Skipped seconds get empty samples.
func (h *History) Add(second int64, sample *Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.windows[0].put(second, sample, Resolutions[0].MaxSamples)
	for i := 1; i < len(Resolutions); i++ {
		w, res := &h.windows[i], Resolutions[i]
		if second/res.Step != w.sumAt { // The last second of the previous step may have been skipped.
			w.putSum(res.MaxSamples)
		}
		w.sum.Add(sample)
		w.seconds, w.sumAt = w.seconds+1, second/res.Step
		if (second+1)%res.Step == 0 {
			w.putSum(res.MaxSamples)
		}
	}
}

// putSum turns the sum, if it has any seconds, into a sample.
func (w *window) putSum(limit int64) {
	if w.seconds == 0 {
		return
	}
	for v := range w.sum.Values {
		w.sum.Values[v] /= w.seconds
	}
	w.put(w.sumAt, &w.sum, limit)
	w.sum, w.seconds = Sample{}, 0
}

// Append adds the samples of a series that precede the Unix time before, unless h already has later ones. It ignores a
// series whose step is not in Resolutions.
func (h *History) Append(s *Series, before int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, res := range Resolutions {
		for k := 0; res.Step == s.Step && k < len(s.Samples) && s.From+int64(k+1)*s.Step <= before; k++ {
			if !isGap(s.Samples[k]) { // A gap at the end would hide the samples that Prepend adds.
				h.windows[i].put(s.From/s.Step+int64(k), &s.Samples[k], res.MaxSamples)
			}
		}
	}
}

// Prepend adds the samples of an earlier run of the node, which must precede those of h. It takes over their memory.
func (h *History) Prepend(earlier *History) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, res := range Resolutions {
		w, all := &h.windows[i], &earlier.windows[i]
		for k := range w.samples {
			all.put(w.first+int64(k), &w.samples[k], res.MaxSamples)
		}
		w.first, w.samples = all.first, all.samples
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

// End returns the Unix time at which the sample after the last one begins.
func (s *Series) End() int64 { return s.From + int64(len(s.Samples))*s.Step }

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
