package slownode

import "slices"

// windowSize is the number of samples in a Window.
const windowSize = 12

// Window holds the latest samples of a delay. The zero value has seen no delay.
type Window struct {
	samples [windowSize]int64
	next    int
}

// Add replaces the oldest sample.
func (w *Window) Add(millis int64) { w.samples[w.next], w.next = millis, (w.next+1)%windowSize }

// Delay returns the delay that a third of the samples have reached, in milliseconds. A single long pause therefore does
// not count, whereas a node that is paused for half of the time does.
func (w *Window) Delay() int64 {
	sorted := w.samples
	slices.Sort(sorted[:])
	return sorted[windowSize*2/3]
}
