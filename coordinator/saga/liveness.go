package saga

import (
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/catalog"
)

// A saga is atomic only if it had all its locks at one moment. Locks can be lost without a
// message to the coordinator: when the process of a participant ends, and when other nodes end
// the saga as they take the coordinator's node for down. Both take some time. So a coordinator
// asks its participants before it concludes only if it was slow, or its node had no lease.
const (
	// confirmAfter is after how many milliseconds a coordinator counts as slow. It takes longer to
	// replace a process that has ended, or to call a node down.
	confirmAfter = catalog.MinRestartTime
	// shakenFor is for how many milliseconds after a time without a lease a node's coordinators
	// always ask: other nodes may learn late that it was down, and later still that it is up.
	confirmAfterLapse = 30_000
)

// Pulse tells a node's coordinators whether locks may have been lost.
type Liveness struct {
	// Clock is a monotonic time in milliseconds; nil: coordinators never ask.
	Clock func() int64
	// Wall is the time of day in Unix milliseconds; nil: no time passes during a call.
	Wall func() int64
	// Fenced tells that the node has no lease, so that its shards may be another node's by now; nil: it always has one.
	Fenced func() bool
	// steady is the end of shakenFor, by Clock.
	confirmUntil atomic.Int64
}

// Lapsed is to be called when the node has a lease again after one had run out.
func (p *Liveness) LeaseRegained() {
	if p.Clock != nil {
		p.confirmUntil.Store(p.Clock() + confirmAfterLapse)
	}
}

func (p *Liveness) now() int64 {
	if p.Clock == nil {
		return 0
	}
	return p.Clock()
}

func (p *Liveness) fenced() bool { return p.Fenced != nil && p.Fenced() }

// doubtful tells whether a lock may have been lost since a time.
func (p *Liveness) mayHaveLostLocks(since int64) bool {
	if p.Clock == nil {
		return false
	}
	now := p.Clock()
	return now-since >= confirmAfter || now < p.confirmUntil.Load()
}
