package eventloop

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// acceptLogInterval is the minimum time between two warnings from an AcceptErrorLog.
const acceptLogInterval = time.Minute

// AcceptErrorLog logs, with rate limiting, that connections cannot be accepted for lack of resources, usually file
// descriptors. The zero value is ready for concurrent use.
type AcceptErrorLog struct{ lastLogged atomic.Int64 } // Unix nanoseconds

// Report logs a warning about err, unless one was logged within acceptLogInterval.
func (l *AcceptErrorLog) Report(err error) {
	now, before := time.Now().UnixNano(), l.lastLogged.Load()
	if now-before >= int64(acceptLogInterval) && l.lastLogged.CompareAndSwap(before, now) {
		slog.Warn("cannot accept new connections; check `ulimit -n`", "error", err)
	}
}
