package dump

import "time"

// Pace makes pauses in long work while the node has clients.
type Pace struct {
	Load  func() uint64 // how many commands the node has run
	seen  uint64
	since time.Time
}

// paceRest is how long a pause is, as a multiple of the work before it.
const paceRest = 3

// Rest is called after each piece of the work, which should take less than a millisecond.
func (p *Pace) Rest() {
	now := time.Now()
	if load := p.Load(); load != p.seen {
		if !p.since.IsZero() {
			time.Sleep(paceRest * now.Sub(p.since))
		}
		p.seen = load
	}
	p.since = time.Now()
}
