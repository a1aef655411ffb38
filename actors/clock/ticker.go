package clock

import "time"

// Ticker is like time.Ticker, but follows the rate and the pauses of its Clock. It must be stopped when it is no longer
// needed.
type Ticker struct {
	// C delivers the ticks. Its values are readings of package time; see Clock.WallAt.
	C <-chan time.Time

	source interface {
		Reset(period time.Duration)
		Stop()
	}
}

// NewTicker returns a running ticker. It panics if period is not positive.
func (c *Clock) NewTicker(period time.Duration) *Ticker {
	if c.sim != nil {
		t := &simulatedTicker{sim: c.sim, ticks: make(chan time.Time, 1)}
		t.Reset(period)
		return &Ticker{C: t.ticks, source: t}
	}
	t := time.NewTicker(period)
	return &Ticker{C: t.C, source: t}
}

// Reset restarts the ticker with the given period, and discards any tick that has not been received. It panics if
// period is not positive.
func (t *Ticker) Reset(period time.Duration) { t.source.Reset(period) }

// Stop stops the ticker, and discards any tick that has not been received.
func (t *Ticker) Stop() { t.source.Stop() }
