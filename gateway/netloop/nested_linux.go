package netloop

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
	heldUp = 10 * time.Millisecond
	// busyFor is how long a nested loop keeps to its own goroutine after it had more input than one turn takes.
	busyFor = 100 * time.Millisecond
)

// nesting is what a driver has for a loop that is nested in its own.
type nesting struct {
	nested atomic.Pointer[nested]
	// turns grows at the begin and at the end of each turn, so it is odd during one. It stays odd when the loop has ended.
	iterations atomic.Uint64
}

// step counts the begin or the end of a turn.
func (h *nesting) step() {
	h.iterations.Add(1)
	if in := h.nested.Load(); in != nil && in.parked.Load() {
		in.stir()
	}
}

// nested is a loop whose turns an outer loop may run.
type nested struct {
	loop, outer *loop
	quick       func() bool // see Options.Quick

	running sync.Mutex  // held by who runs the loop's turns
	wanted  atomic.Bool // the outer loop leaves the next turn to the nested loop's goroutine
	parked  atomic.Bool // that waits for the outer loop's next turn
	stirred chan struct{}
}

// nest nests a loop in that of o.Outer. It returns nil unless both drivers have one loop.
func nest(l *loop, o *Options) *nested {
	d, ok := o.Outer.(*Epoll)
	if !ok || len(d.loops) != 1 || o.Loops != 1 {
		return nil
	}
	in := &nested{loop: l, outer: d.loops[0], quick: o.Quick, stirred: make(chan struct{}, 1)}
	d.nesting.nested.Store(in)
	return in
}

func (in *nested) stir() {
	select {
	case in.stirred <- struct{}{}:
	default:
	}
}

// runTurn runs a turn of the nested loop. The outer loop calls it when the nested loop has events.
func (in *nested) runIteration() {
	if in.wanted.Load() || !in.running.TryLock() {
		return
	}
	defer in.running.Unlock()
	l, n := in.loop, 0
	if in.quick() && !l.stopping {
		in.outer.awake.Store(true) // what the turn posts to the outer loop is run in the outer loop's turn, and need not wake it
		n = l.poll(0, 0)
		l.turn(n)
	}
	if n == maxEvents || len(l.again.conns) > 0 || l.stopping || !in.quick() {
		in.wanted.Store(true)
		in.stir()
	}
}

// run is the nested loop's own goroutine.
func (in *nested) run() {
	l, iterations := in.loop, &in.outer.driver.nesting.iterations
	defer l.driver.done.Done()
	in.running.Lock()
	defer in.running.Unlock()
	var stuck uint64 // the outer loop's turn that has held it up
	var busy time.Time
	for !l.stopping {
		if len(l.again.conns) > 0 {
			busy = time.Now()
		} else if iterations.Load() != stuck && time.Since(busy) > busyFor && in.quick() {
			stuck = in.standBy()
		}
		if !l.stopping {
			l.turn(l.wait())
		}
	}
	l.shutdown()
}

// standBy leaves the turns to the outer loop, until that wants to be rid of them or is held up. In that case it returns the outer loop's turn.
func (in *nested) standBy() (stuck uint64) {
	in.wanted.Store(false)
	in.running.Unlock()
	defer in.running.Lock()
	iterations := &in.outer.driver.nesting.iterations
	if !in.watch(unix.EPOLL_CTL_ADD) { // which reports what is ready already
		return iterations.Load()
	}
	defer in.watch(unix.EPOLL_CTL_DEL)
	tick := time.NewTimer(heldUp)
	defer tick.Stop()
	for !in.wanted.Load() {
		seen := iterations.Load()
		tick.Reset(heldUp)
		select {
		case <-in.stirred:
			continue
		case <-tick.C:
		}
		if seen%2 == 1 && iterations.Load() == seen {
			return seen
		}
		if in.parked.Store(true); iterations.Load() == seen { // an idle node is not woken for this
			<-in.stirred
		}
		in.parked.Store(false)
	}
	return 0
}

// watch makes the outer loop hear of the nested loop's events, or ends that, and tells whether it could.
func (in *nested) watch(operation int) bool {
	in.outer.mu.Lock()
	defer in.outer.mu.Unlock()
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(in.loop.epfd)}
	return !in.outer.ended && unix.EpollCtl(in.outer.epfd, operation, in.loop.epfd, &ev) == nil
}
