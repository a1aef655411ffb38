package eventloop

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// On a machine with few CPUs, waking a second loop costs more than doing its work. If two drivers have one loop each,
// one loop can therefore be nested in the other. The outer loop then runs the nested loop's iterations as part of its
// own. The nested loop's goroutine stays on standby, and takes over while the outer loop is stalled or idle, or
// the nested iterations are long.
//
// In an A/B test (three replicated nodes on two CPUs, SET without pipelining), nesting cut CPU time per command by 20%
// and raised throughput by 20%.

const (
	// outerStallTimeout is how long one iteration of the outer loop may take before the loop counts as stalled.
	// Detection can take up to twice as long.
	outerStallTimeout = 10 * time.Millisecond
	// nestedBusyPeriod is how long a nested loop stays on its own goroutine after receiving more input than one
	// iteration can handle.
	nestedBusyPeriod = 100 * time.Millisecond
)

// nesting is the state that an outer driver keeps for the loop nested in it.
type nesting struct {
	nested atomic.Pointer[nestedLoop]
	// iterations is incremented at the start and at the end of each iteration, so it is odd while an iteration is
	// running. It stays odd after the loop has stopped.
	iterations atomic.Uint64
}

// step records the start or end of an iteration, if another loop can be nested in l.
func (l *loop) step() {
	if len(l.driver.loops) == 1 {
		l.driver.nesting.iterations.Add(1)
	}
}

// iterateAsOuter is like iterate, but shows the iteration to Working, and lets a nested loop detect that it stalls.
func (l *loop) iterateAsOuter(n int) {
	l.step()
	l.working.Store(true)
	l.iterate(n)
	l.working.Store(false)
	l.step()
}

// nestedLoop is a loop whose iterations may be run by an outer loop.
type nestedLoop struct {
	loop, outer *loop
	nonBlocking func() bool // see Options.NonBlocking

	runMu    sync.Mutex  // held by the goroutine that runs the loop's iterations
	handBack atomic.Bool // the outer loop wants the nested loop's goroutine to take over
	wakeup   chan struct{}
}

// nest makes the loop of o.Outer run l's iterations. It returns nil unless both drivers use epoll and have exactly one
// loop.
func nest(l *loop, o *Options) *nestedLoop {
	d, ok := o.Outer.(*Epoll)
	if !ok || len(d.loops) != 1 || o.Loops != 1 {
		return nil
	}
	nested := &nestedLoop{loop: l, outer: d.loops[0], nonBlocking: o.NonBlocking, wakeup: make(chan struct{}, 1)}
	d.nesting.nested.Store(nested)
	return nested
}

func (nl *nestedLoop) wake() {
	select {
	case nl.wakeup <- struct{}{}:
	default:
	}
}

// runIteration runs one iteration of the nested loop. The outer loop calls it when the nested loop has events.
func (nl *nestedLoop) runIteration() {
	if nl.handBack.Load() || !nl.runMu.TryLock() {
		return
	}
	defer nl.runMu.Unlock()
	l, n := nl.loop, 0
	if nl.nonBlocking() && !l.stopping {
		nl.outer.wakePending.Store(true) // the outer loop is already awake, so posts to it need no wakeup
		n = l.poll(0, 0)
		l.iterate(n)
	}
	if n == maxEvents || len(l.pending.conns) > 0 || l.stopping || !nl.nonBlocking() {
		nl.handBack.Store(true)
		nl.wake()
	}
}

// run is the body of the nested loop's own goroutine.
func (nl *nestedLoop) run() {
	l, iterations := nl.loop, &nl.outer.driver.nesting.iterations
	defer l.driver.wg.Done()
	nl.runMu.Lock()
	defer nl.runMu.Unlock()
	var stalledAt uint64 // the outer iteration that was found to be stalled
	var lastBusy time.Time
	for !l.stopping {
		if len(l.pending.conns) > 0 {
			lastBusy = time.Now()
		} else if !l.activity.idle() && iterations.Load() != stalledAt && time.Since(lastBusy) > nestedBusyPeriod &&
			nl.nonBlocking() {
			stalledAt = nl.standBy()
		}
		if !l.stopping {
			l.iterate(l.Wait())
		}
	}
	l.shutdown()
}

// standBy lets the outer loop run the iterations until it hands them back, stalls or becomes idle. After a stall it
// returns the outer loop's iteration counter, and otherwise 0.
func (nl *nestedLoop) standBy() (stalledAt uint64) {
	nl.handBack.Store(false)
	nl.runMu.Unlock()
	defer nl.runMu.Lock()
	iterations := &nl.outer.driver.nesting.iterations
	if !nl.watch(unix.EPOLL_CTL_ADD) { // adding also reports events that are already pending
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
		switch {
		case iterations.Load() != seen:
		case seen%2 == 1:
			return seen
		default:
			nl.loop.activity.setIdle()
			return 0
		}
	}
	return 0
}

// watch adds the nested loop's epoll descriptor to the outer loop's epoll set or removes it, and reports whether it
// succeeded.
func (nl *nestedLoop) watch(operation int) bool {
	nl.outer.mu.Lock()
	defer nl.outer.mu.Unlock()
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(nl.loop.epfd)}
	return !nl.outer.closed && unix.EpollCtl(nl.outer.epfd, operation, nl.loop.epfd, &ev) == nil
}
