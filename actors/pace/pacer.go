package pace

import "time"

// CopyFactor is the Pacer.Factor of the copies of a shard: full syncs, checkpoints, moves and splits. Receiving a copy
// costs about 1.5 times as much as sending it, so the factor also leaves time to the clients of the receiving node.
const CopyFactor = 4

const (
	// maxPause is the longest pause. A chunk that would cause a longer one has been waiting rather than working, for
	// example for a script.
	maxPause = 200 * time.Millisecond
	// minPause is the shortest pause. A sleep can take a millisecond however short it is meant to be, so the pauses
	// of several small chunks are taken together.
	minPause = time.Millisecond
	// busyPeriod is how long a node counts as busy after a command. It spans the chunks between two pauses, during
	// which even a busy node may run no command.
	busyPeriod = 5 * time.Millisecond
)

// Pacer limits work that is done in chunks to a fixed share of the time while the node is busy, and lets it run at full
// speed otherwise. It is not safe for concurrent use.
type Pacer struct {
	// Factor is the length of the pauses on a busy node, as a multiple of the time that the chunks take.
	Factor int

	activity  uint64    // as of the last chunk
	busyUntil time.Time // busyPeriod after activity last changed
	// resumeAt is when the pauses for all chunks so far will have passed. It can be up to minPause in the past, so that
	// a sleep that takes too long shortens the next.
	resumeAt time.Time
}

// Busy reports whether the node has recently been active.
func (p *Pacer) Busy(now time.Time) bool { return now.Before(p.busyUntil) }

// Pause sleeps as long as is due after a chunk that began at start and has just ended. activity is a number that
// changes whenever the node does other work, such as the number of commands that it has run.
func (p *Pacer) Pause(start time.Time, activity uint64) {
	if pause := p.AfterChunk(start, time.Now(), activity); pause > 0 {
		time.Sleep(pause)
	}
}

// AfterChunk returns how long to pause after a chunk that lasted from start to now. It replaces Pause for a caller that
// must not sleep.
func (p *Pacer) AfterChunk(start, now time.Time, activity uint64) time.Duration {
	if activity != p.activity {
		p.activity, p.busyUntil = activity, now.Add(busyPeriod)
	}
	if !p.Busy(now) {
		return 0
	}
	if earliest := start.Add(-minPause); p.resumeAt.Before(earliest) {
		p.resumeAt = earliest
	}
	worked := now.Sub(start)
	p.resumeAt = p.resumeAt.Add(worked + min(time.Duration(p.Factor)*worked, maxPause))
	if pause := p.resumeAt.Sub(now); pause >= minPause {
		return pause
	}
	return 0
}
