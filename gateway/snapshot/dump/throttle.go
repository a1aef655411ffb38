package dump

import "time"

// Throttle slows down background work while the node is serving commands.
type Throttle struct {
	CommandCount func() uint64 // returns the number of commands that the node has run
	lastCount    uint64
	since        time.Time
}

// pauseFactor is the length of a pause, as a multiple of the work that preceded it.
const pauseFactor = 3

// Pause sleeps if the node has served commands since the last call. Call it after each unit of work, which should take
// less than a millisecond.
func (t *Throttle) Pause() {
	now := time.Now()
	if count := t.CommandCount(); count != t.lastCount {
		if !t.since.IsZero() {
			time.Sleep(pauseFactor * now.Sub(t.since))
		}
		t.lastCount = count
	}
	t.since = time.Now()
}
