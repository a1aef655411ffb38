package shard

import "time"

const (
	// pauseFactor is how long a snapshot pauses while clients are being served, as a multiple of the time that it
	// spends copying. A full sync also costs the replica's node about 1.5 times as much as it costs the primary's.
	pauseFactor = 4
	// minPause is the shortest pause. A sleep can take a millisecond however short it is meant to be, so the pauses
	// of several small chunks are taken together.
	minPause = time.Millisecond
	// busyPeriod is how long a node counts as busy after a command. It spans the chunks between two pauses, during
	// which even a busy node may run no command.
	busyPeriod = 5 * time.Millisecond
)

// snapshotPacer limits a snapshot to a fixed share of the time while the node serves clients, and lets it run at full
// speed otherwise.
type snapshotPacer struct {
	commandCount uint64    // as of the last chunk
	busyUntil    time.Time // busyPeriod after commandCount last rose
	// resumeAt is when the pauses for all chunks so far will have passed. It can be up to minPause in the past, so that
	// a sleep that takes too long shortens the next.
	resumeAt time.Time
}

// busy reports whether the node has recently run a command.
func (p *snapshotPacer) busy(now time.Time) bool { return now.Before(p.busyUntil) }

// afterChunk returns how long to pause after a chunk that was copied between start and now. commandCount is the number
// of commands that the node has run.
func (p *snapshotPacer) afterChunk(start, now time.Time, commandCount uint64) time.Duration {
	if commandCount != p.commandCount {
		p.commandCount, p.busyUntil = commandCount, now.Add(busyPeriod)
	}
	if !p.busy(now) {
		return 0
	}
	if earliest := start.Add(-minPause); p.resumeAt.Before(earliest) {
		p.resumeAt = earliest
	}
	p.resumeAt = p.resumeAt.Add((1 + pauseFactor) * now.Sub(start))
	if pause := p.resumeAt.Sub(now); pause >= minPause {
		return pause
	}
	return 0
}
