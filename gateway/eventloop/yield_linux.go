package eventloop

import "golang.org/x/sys/unix"

const (
	// yieldThreshold is the number of ready sockets below which it is worth yielding to wait for more.
	yieldThreshold = 6
	// maxYieldBackoff is the maximum number of wakeups to skip after a yield that found no more clients.
	maxYieldBackoff = 64
)

// yielder makes a loop yield its CPU once before serving, if only a few clients are ready. On a busy machine this lets
// other clients run and send their commands. The loop then serves them all in one iteration instead of sleeping and
// waking for each client. If a yield finds no more clients, as on an idle machine, the yielder backs off exponentially.
//
// In an A/B test (three nodes on two CPUs, 50 slot-aware clients, no pipelining), yielding cut CPU time per command by
// 15% and raised throughput by 23%.
type yielder struct {
	mayYield bool // see Handler.EndIteration
	skip     int  // wakeups left until the next yield
	backoff  int  // the value of skip after the next unproductive yield
}

// shouldYield reports whether to yield after a wait that found n ready sockets. During a backoff, it counts the skipped
// wakeup.
func (y *yielder) shouldYield(n int) bool {
	if n >= yieldThreshold || !y.mayYield {
		return false
	}
	if y.skip > 0 {
		y.skip--
		return false
	}
	return true
}

// recordResult adjusts the backoff after a yield that found n more ready sockets.
func (y *yielder) recordResult(n int) {
	if n > 0 {
		y.backoff = 1
		return
	}
	y.skip, y.backoff = y.backoff, min(2*y.backoff, maxYieldBackoff)
}

// yield yields the CPU if that is worthwhile, and returns the number of additional sockets that are ready afterwards.
// Their events are stored after the first n.
func (y *yielder) yield(l *loop, n int) int {
	if !y.shouldYield(n) {
		return 0
	}
	_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // never fails
	ready := l.poll(n, 0)
	y.recordResult(ready)
	return ready
}
