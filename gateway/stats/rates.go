package stats

import "sync"

// smoothing is how much the last second counts in a rate, so that it tells of about the last three.
const smoothing = 0.3

// Rates turns counters into how fast they grow. Its methods may be called from any goroutine.
type Rates struct {
	mu     sync.Mutex
	counts []uint64
	rates  []float64
}

// Look keeps the present counts, so many seconds after the last ones. It is called about once a second.
func (r *Rates) Update(counts []uint64, seconds float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.counts) != len(counts) {
		r.counts, r.rates = counts, make([]float64, len(counts))
	}
	for i, n := range counts {
		r.rates[i] += smoothing * (float64(n-min(n, r.counts[i]))/seconds - r.rates[i])
	}
	r.counts = counts
}

// Of returns by how much a counter has grown in a second lately.
func (r *Rates) Rate(i int) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i >= len(r.rates) {
		return 0
	}
	return r.rates[i]
}
