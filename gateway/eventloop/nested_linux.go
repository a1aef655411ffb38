package eventloop

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// On a machine with few processors it costs more to wake a second loop than to do its work. So the only loop of a driver may
// be nested in that of another one, which then runs its turns within its own. The nested loop's goroutine stands by. It takes over
// while the outer loop is held up, and while turns are long. (Three nodes with copies on two processors, SET at pipeline 1,
// alternating runs with and without: 0.8 x CPU a command, 1.2 x commands.)

const (
	// heldUp is after how long in one turn, or up to twice that, an outer loop is held up.
	outerStallTimeout = 10 * time.Millisecond
	// busyFor is how long a nested loop keeps to its own goroutine after it had more input than one turn takes.
	nestedBusyPeriod = 100 * time.Millisecond
)

// nesting is what a driver has for a loop that is nested in its own.
type nesting struct {
	nested atomic.Pointer[nestedLoop]
	// turns grows at the begin and at the end of each turn, so it is odd during one. It stays odd when the loop has ended.
	iterations atomic.Uint64
}

// step counts the begin or the end of a turn.
func (h *nesting) step() {
	h.iterations.Add(1)
	if in := h.nested.Load(); in != nil && in.parked.Load() {
		in.wake()
	}
}

// nested is a loop whose turns an outer loop may run.
type nestedLoop struct {
	loop, outer *loop
	nonBlocking func() bool // see Options.Quick

	runMu    sync.Mutex  // held by who runs the loop's turns
	handBack atomic.Bool // the outer loop leaves the next turn to the nested loop's goroutine
	parked   atomic.Bool // that waits for the outer loop's next turn
	wakeup   chan struct{}
}

// nest nests a loop in that of o.Outer. It returns nil unless both drivers have one loop.
func nest(l *loop, o *Options) *nestedLoop {
	d, ok := o.Outer.(*Epoll)
	if !ok || len(d.loops) != 1 || o.Loops != 1 {
		return nil
	}
	in := &nestedLoop{loop: l, outer: d.loops[0], nonBlocking: o.NonBlocking, wakeup: make(chan struct{}, 1)}
	d.nesting.nested.Store(in)
	return in
}

func (nl *nestedLoop) wake() {
	select {
	case nl.wakeup <- struct{}{}:
	default:
	}
}

// runTurn runs a turn of the nested loop. The outer loop calls it when the nested loop has events.
func (nl *nestedLoop) runIteration() {
	if nl.handBack.Load() || !nl.runMu.TryLock() {
		return
	}
	defer nl.runMu.Unlock()
	l, n := nl.loop, 0
	if nl.nonBlocking() && !l.stopping {
		nl.outer.wakePending.Store(true) // what the turn posts to the outer loop is run in the outer loop's turn, and need not wake it
		n = l.poll(0, 0)
		l.iterate(n)
	}
	if n == maxEvents || len(l.pending.conns) > 0 || l.stopping || !nl.nonBlocking() {
		nl.handBack.Store(true)
		nl.wake()
	}
}

// run is the nested loop's own goroutine.
func (nl *nestedLoop) run() {
	l, iterations := nl.loop, &nl.outer.driver.nesting.iterations
	defer l.driver.wg.Done()
	nl.runMu.Lock()
	defer nl.runMu.Unlock()
	var stuck uint64 // the outer loop's turn that has held it up
	var busy time.Time
	for !l.stopping {
		if len(l.pending.conns) > 0 {
			busy = time.Now()
		} else if iterations.Load() != stuck && time.Since(busy) > nestedBusyPeriod && nl.nonBlocking() {
			stuck = nl.standBy()
		}
		if !l.stopping {
			l.iterate(l.wait())
		}
	}
	l.shutdown()
}

// standBy leaves the turns to the outer loop, until that wants to be rid of them or is held up. In that case it returns the outer loop's turn.
func (nl *nestedLoop) standBy() (stuck uint64) {
	nl.handBack.Store(false)
	nl.runMu.Unlock()
	defer nl.runMu.Lock()
	iterations := &nl.outer.driver.nesting.iterations
	if !nl.watch(unix.EPOLL_CTL_ADD) { // which reports what is ready already
		return iterations.Load()
	}
	defer nl.watch(unix.EPOLL_CTL_DEL)
	tick := time.NewTimer(outerStallTimeout)
	defer tick.Stop()
	for !nl.handBack.Load() {
		seen := iterations.Load()
		tick.Reset(outerStallTimeout)
		select {
		case <-nl.wakeup:
			continue
		case <-tick.C:
		}
		if seen%2 == 1 && iterations.Load() == seen {
			return seen
		}
		if nl.parked.Store(true); iterations.Load() == seen { // an idle node is not woken for this
			<-nl.wakeup
		}
		nl.parked.Store(false)
	}
	return 0
}

// watch makes the outer loop hear of the nested loop's events, or ends that, and tells whether it could.
func (nl *nestedLoop) watch(operation int) bool {
	nl.outer.mu.Lock()
	defer nl.outer.mu.Unlock()
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(nl.loop.epfd)}
	return !nl.outer.closed && unix.EpollCtl(nl.outer.epfd, operation, nl.loop.epfd, &ev) == nil
}
