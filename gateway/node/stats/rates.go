package stats

import "sync"

// smoothing is the weight of the latest second in a rate, which makes the rate reflect roughly the last three seconds.
const smoothing = 0.3

// Rates derives smoothed per-second rates from counters. It is safe for concurrent use.
type Rates struct {
	mu     sync.Mutex
	counts []uint64
	rates  []float64
}

// Update records the current counts. seconds is the time since the previous call, which should be about one second.
// Update retains the slice.
func (r *Rates) Update(counts []uint64, seconds float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := len(r.counts); i < len(counts); i++ {
		r.counts, r.rates = append(r.counts, counts[i]), append(r.rates, 0)
	}
	for i, n := range counts {
		r.rates[i] += smoothing * (float64(n-min(n, r.counts[i]))/seconds - r.rates[i])
	}
	r.counts = counts
}

// Rate returns the recent growth of counter i per second.
func (r *Rates) Rate(i int) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i >= len(r.rates) {
		return 0
	}
	return r.rates[i]
}
