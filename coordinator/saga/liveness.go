package saga

import (
	"github.com/troupedb/troupe/coordinator/catalog"
)

// A read-only saga is atomic only if it held all of its locks at one point in time. Because it does not prepare, it can
// lose a lock without being notified: the process of a participant's node exits, or that node gives up on a silent
// coordinator. Both take more than confirmAfter milliseconds, so only a slower saga has to confirm its locks.
const confirmAfter = catalog.MinRestartTime

// Liveness tells a node's coordinators whether their locks may have been lost.
type Liveness struct {
	// Clock returns a monotonic time in milliseconds. If it is nil, coordinators never confirm their locks.
	Clock func() int64
	// Wall returns the wall-clock time in Unix milliseconds. If it is nil, no time passes during a call.
	Wall func() int64
	// Fenced reports whether the node has no lease, in which case its shards may have been failed over. If it is nil,
	// the node is never fenced.
	Fenced func() bool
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
	return l.Clock()-since >= confirmAfter
}
