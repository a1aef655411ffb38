package eventloop

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// shortageAgain is how often the log hears that connections have to wait.
const acceptLogInterval = time.Minute

// Shortage tells the log that the process or the system is out of what a new connection
// needs, which is files above all.
type AcceptErrorLog struct{ lastLogged atomic.Int64 } // Unix nanoseconds

// Tell warns that a listener rests, unless that was said a short while ago.
func (s *AcceptErrorLog) Report(err error) {
	now, before := time.Now().UnixNano(), s.lastLogged.Load()
	if now-before >= int64(acceptLogInterval) && s.lastLogged.CompareAndSwap(before, now) {
		slog.Warn("new connections wait until others have ended: is `ulimit -n` too low?", "error", err)
	}
}
