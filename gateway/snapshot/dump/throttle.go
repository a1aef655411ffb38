package dump

import "time"

// Pace makes pauses in long work while the node has clients.
type Throttle struct {
	CommandCount func() uint64 // how many commands the node has run
	lastCount    uint64
	since        time.Time
}

// paceRest is how long a pause is, as a multiple of the work before it.
const pauseFactor = 3

// Rest is called after each piece of the work, which should take less than a millisecond.
func (p *Throttle) Pause() {
	now := time.Now()
	if load := p.CommandCount(); load != p.lastCount {
		if !p.since.IsZero() {
			time.Sleep(pauseFactor * now.Sub(p.since))
		}
		p.lastCount = load
	}
	p.since = time.Now()
}
