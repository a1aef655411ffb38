package eventloop

import "golang.org/x/sys/unix"

const (
	// few is how many ready sockets make it worth waiting for more.
	yieldThreshold = 6
	// maxRest is the most waits between two yields if yielding finds no more clients.
	maxYieldBackoff = 64
)

// yielder makes a loop that has woken for a few clients yield its processor once before it
// serves them. On a busy machine other clients get to run and send their commands, which the
// loop then serves in the same turn, instead of sleeping and waking for each of them. (Three
// nodes, 50 slot-aware clients, pipeline 1, two processors, alternating runs with and without:
// 15 % less CPU a command, 23 % more commands.) If a yield finds no more clients, as on an idle
// machine, the loop yields ever more seldom.
type yielder struct {
	mayYield bool // see Handler.Turn
	skip     int  // waits until the next yield
	backoff  int  // rest after a yield that finds nobody
}

// wanted tells whether to yield after a wait that has found n sockets ready.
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

// found notes how many more sockets a yield has found ready.
func (y *yielder) recordResult(n int) {
	if n > 0 {
		y.backoff = 1
		return
	}
	y.skip, y.backoff = y.backoff, min(2*y.backoff, maxYieldBackoff)
}

// yield yields the processor, if that is worth it, and returns how many more sockets are ready
// then. Their events stand behind the first n.
func (y *yielder) yield(l *loop, n int) int {
	if !y.shouldYield(n) {
		return 0
	}
	_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // never fails
	more := l.poll(n, 0)
	y.recordResult(more)
	return more
}
