package saga

import (
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/catalog"
)

// A saga is atomic only if it held all of its locks at one point in time. Locks can be lost without the coordinator
// being notified in two ways: a participant's process exits, or other nodes end the saga because they consider the
// coordinator's node down. Both take time. A coordinator therefore asks its participants to confirm their locks only if
// it was slow or its node recently had no lease.
const (
	// confirmAfter is the number of milliseconds after which a coordinator counts as slow. Replacing an exited process
	// or declaring a node down takes longer.
	confirmAfter = catalog.MinRestartTime
	// For confirmAfterLapse milliseconds after a node regains its lease, its coordinators always confirm their locks.
	// Other nodes may be slow to learn that the node was down, and slower still to learn that it is up again.
	confirmAfterLapse = 30_000
)

// Liveness tells a node's coordinators whether their locks may have been lost.
type Liveness struct {
	// Clock returns a monotonic time in milliseconds. If it is nil, coordinators never confirm their locks.
	Clock func() int64
	// Wall returns the wall-clock time in Unix milliseconds. If it is nil, no time passes during a call.
	Wall func() int64
	// Fenced reports whether the node has no lease, in which case its shards may have been failed over. If it is nil,
	// the node is never fenced.
	Fenced func() bool
	// confirmUntil is when confirmAfterLapse ends, according to Clock.
	confirmUntil atomic.Int64
}

// LeaseRegained must be called when the node gets a lease after its previous one expired.
func (l *Liveness) LeaseRegained() {
	if l.Clock != nil {
		l.confirmUntil.Store(l.Clock() + confirmAfterLapse)
	}
}

func (l *Liveness) now() int64 {
	if l.Clock == nil {
		return 0
	}
	return l.Clock()
}

func (l *Liveness) fenced() bool { return l.Fenced != nil && l.Fenced() }

// mayHaveLostLocks reports whether a lock may have been lost since the given time.
func (l *Liveness) mayHaveLostLocks(since int64) bool {
	if l.Clock == nil {
		return false
	}
	now := l.Clock()
	return now-since >= confirmAfter || now < l.confirmUntil.Load()
}
