package netloop

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// On a machine with few processors it costs more to wake a second loop than to do its work. So a driver with one loop may
// be the guest of another such: the host runs the guest's turns within its own. The guest's goroutine stands by, and takes
// over while the host is held up, and while the guest's turns are long. (Three nodes with copies on two processors, SET at
// pipeline 1, alternating runs with and without: 0.7 x CPU a command, 1.4 x commands.)

const (
	// heldUp is after how long in one turn, or up to twice that, a host is held up.
	heldUp = 10 * time.Millisecond
	// busyFor is how long a guest keeps to its own goroutine after it had more input than one turn takes.
	busyFor = 100 * time.Millisecond
)

// hosting is a driver's part as a host.
type hosting struct {
	guest atomic.Pointer[guest]
	// turns grows at the begin and at the end of each turn, so it is odd during one. It stays odd when the loop has ended.
	turns atomic.Uint64
}

// step counts the begin or the end of a turn.
func (h *hosting) step() {
	h.turns.Add(1)
	if g := h.guest.Load(); g != nil && g.parked.Load() {
		g.stir()
	}
}

// guest is a loop whose turns a host may run.
type guest struct {
	loop, host *loop
	quick      func() bool // see Options.Quick

	running sync.Mutex  // held by who runs the loop's turns
	wanted  atomic.Bool // the host leaves the next turn to the guest's goroutine
	parked  atomic.Bool // that waits for the host's next turn
	stirred chan struct{}
}

// newGuest makes a loop the guest of a driver's only loop. It returns nil if the driver is no such.
func newGuest(l *loop, o *Options) *guest {
	d, ok := o.Host.(*Epoll)
	if !ok || len(d.loops) != 1 || o.Loops != 1 {
		return nil
	}
	g := &guest{loop: l, host: d.loops[0], quick: o.Quick, stirred: make(chan struct{}, 1)}
	d.hosting.guest.Store(g)
	return g
}

func (g *guest) stir() {
	select {
	case g.stirred <- struct{}{}:
	default:
	}
}

// visit runs a turn of the guest. The host calls it when the guest has events.
func (g *guest) visit() {
	if g.wanted.Load() || !g.running.TryLock() {
		return
	}
	defer g.running.Unlock()
	l, n := g.loop, 0
	if g.quick() && !l.stopping {
		g.host.awake.Store(true) // what the turn posts to the host is run in the host's turn, and need not wake it
		n = l.poll(0, 0)
		l.turn(n)
	}
	if n == maxEvents || len(l.again.conns) > 0 || l.stopping || !g.quick() {
		g.wanted.Store(true)
		g.stir()
	}
}

// run is the guest's own goroutine.
func (g *guest) run() {
	l, turns := g.loop, &g.host.driver.hosting.turns
	defer l.driver.done.Done()
	g.running.Lock()
	defer g.running.Unlock()
	var stuck uint64 // the host's turn that has held it up
	var busy time.Time
	for !l.stopping {
		if len(l.again.conns) > 0 {
			busy = time.Now()
		} else if turns.Load() != stuck && time.Since(busy) > busyFor && g.quick() {
			stuck = g.standBy()
		}
		if !l.stopping {
			l.turn(l.wait())
		}
	}
	l.shutdown()
}

// standBy leaves the turns to the host, until that wants to be rid of them or is held up. In that case it returns the host's turn.
func (g *guest) standBy() (stuck uint64) {
	g.wanted.Store(false)
	g.running.Unlock()
	defer g.running.Lock()
	turns := &g.host.driver.hosting.turns
	if !g.watch(unix.EPOLL_CTL_ADD) { // which reports what is ready already
		return turns.Load()
	}
	defer g.watch(unix.EPOLL_CTL_DEL)
	tick := time.NewTimer(heldUp)
	defer tick.Stop()
	for !g.wanted.Load() {
		seen := turns.Load()
		tick.Reset(heldUp)
		select {
		case <-g.stirred:
			continue
		case <-tick.C:
		}
		if seen%2 == 1 && turns.Load() == seen {
			return seen
		}
		if g.parked.Store(true); turns.Load() == seen { // an idle node is not woken for this
			<-g.stirred
		}
		g.parked.Store(false)
	}
	return 0
}

// watch makes the host hear of the guest's events, or ends that, and tells whether it could.
func (g *guest) watch(operation int) bool {
	g.host.mu.Lock()
	defer g.host.mu.Unlock()
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(g.loop.epfd)}
	return !g.host.ended && unix.EpollCtl(g.host.epfd, operation, g.loop.epfd, &ev) == nil
}
