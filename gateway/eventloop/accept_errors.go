package eventloop

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// acceptLogInterval is the minimum time between two warnings from an AcceptErrorLog.
const acceptLogInterval = time.Minute

// AcceptErrorLog logs rate-limited warnings when connections cannot be accepted, usually for lack of file descriptors.
// The zero value is ready for concurrent use.
type AcceptErrorLog struct{ lastLogged atomic.Int64 } // Unix nanoseconds

// Report logs a warning about err, at most once per acceptLogInterval.
func (l *AcceptErrorLog) Report(err error) {
	now, last := time.Now().UnixNano(), l.lastLogged.Load()
	if now-last >= int64(acceptLogInterval) && l.lastLogged.CompareAndSwap(last, now) {
		slog.Warn("cannot accept new connections; check `ulimit -n`", "error", err)
	}
}
