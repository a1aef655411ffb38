package eventloop

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// maxEvents is the maximum number of events returned by one epoll wait.
	maxEvents = 512
	// acceptBatch limits the connections accepted in one iteration, so that a burst of new connections does not starve
	// existing ones.
	acceptBatch = 64
	allEvents   = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET
)

// Epoll is the Driver that serves connections from a fixed set of epoll event loops.
type Epoll struct {
	handler        Handler
	loops          []*loop
	next           atomic.Uint32
	keepAlive      func() int // in seconds; 0 disables keepalives
	dedicatedProcs bool       // see Options
	gate           OutputGate
	wg             sync.WaitGroup
	acceptErrors   AcceptErrorLog
	nesting        nesting
	sockets        socketSet[int] // the descriptors of the listeners and connections
}

// NewEpoll creates o.Loops event loops, and starts them unless they are supervised. keepAlive returns the TCP keepalive
// interval for new connections in seconds, or 0 to disable keepalives.
func NewEpoll(o Options, h Handler, keepAlive func() int) (*Epoll, error) {
	d := &Epoll{handler: h, keepAlive: keepAlive, dedicatedProcs: o.DedicatedProcs, gate: OutputGate{Log: o.Log}}
	for range o.Loops {
		l, err := newLoop(d)
		if err != nil {
			for _, created := range d.loops {
				created.close()
			}
			return nil, fmt.Errorf("create event loop: %w", err)
		}
		d.loops = append(d.loops, l)
	}
	for _, l := range d.loops {
		d.wg.Add(1)
		if o.Supervised {
			continue
		}
		if nested := nest(l, &o); nested != nil {
			go nested.run()
		} else {
			go l.run()
		}
	}
	return d, nil
}

// Serve implements Driver. It duplicates the listening socket and closes l.
func (d *Epoll) Serve(l net.Listener, open Opener) error {
	fd, err := dupSocket(l)
	l.Close()
	if err != nil {
		return fmt.Errorf("adopt listener: %w", err)
	}
	acceptor := d.loops[0]
	done := make(chan error, 1)
	if !acceptor.post(func() { done <- acceptor.listen(listener{fd, open}) }) {
		unix.Close(fd)
		return net.ErrClosed
	}
	if err := <-done; err != nil {
		return fmt.Errorf("adopt listener: %w", err)
	}
	return nil
}

// CloseListeners implements Driver.
func (d *Epoll) CloseListeners() {
	acceptor, done := d.loops[0], make(chan struct{})
	if acceptor.post(func() { acceptor.closeListeners(); close(done) }) {
		<-done
	}
}

// Sever implements Driver.
func (d *Epoll) Sever() {
	d.sockets.each(func(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RDWR) }) // The peer may have disconnected already.
}

func (d *Epoll) closeSocket(fd int) {
	d.sockets.remove(fd)
	unix.Close(fd)
}

// closeListeners accepts a final batch of pending connections and then closes the listening sockets.
func (l *loop) closeListeners() {
	for _, ln := range l.listeners {
		l.accept(ln)
		l.driver.closeSocket(ln.fd)
	}
	l.listeners = nil
}

// Adopt implements Driver.
func (d *Epoll) Adopt(sock net.Conn, worker any, open Opener) error {
	sock, tls := unwrapTLS(sock)
	fd, err := dupSocket(sock)
	sock.Close()
	if err != nil {
		return fmt.Errorf("adopt connection: %w", err)
	}
	for _, l := range d.loops {
		if l.worker != worker {
			continue
		}
		if l.post(func() { l.open(fd, nil, tls, open) }) {
			return nil
		}
	}
	unix.Close(fd)
	return net.ErrClosed
}

// Workers implements Driver.
func (d *Epoll) Workers() []any {
	workers := make([]any, len(d.loops))
	for i, l := range d.loops {
		workers[i] = l.worker
	}
	return workers
}

func (d *Epoll) postFuncs() (funcs []PostFunc) {
	for _, l := range d.loops {
		funcs = append(funcs, l.post)
	}
	return funcs
}

// listener is a listening socket and the Opener for its connections.
type listener struct {
	fd   int
	open Opener
}

// Close implements Driver.
func (d *Epoll) Close() {
	for _, l := range d.loops {
		l.stop()
	}
	d.wg.Wait()
}

// loop is one event loop. Its fields may be used only by the loop's goroutine, except for the fields that post uses.
type loop struct {
	driver         *Epoll
	worker         any
	epfd           int
	wakefd         int
	listeners      []listener
	conns          []*epollConn // nil entries are free
	free           []int32      // free indexes in conns
	lastGeneration int32        // distinguishes connections that reuse an index
	events         [maxEvents]unix.EpollEvent
	pending        connList // connections with unprocessed input or more output to send
	held           heldConns
	readBuf        []byte
	writeBuf       []byte // the shared write buffer; nil while a connection has borrowed it
	stopping       bool
	yielder        yielder
	activity       activity
	working        atomic.Bool // an iteration is running
	batch          readBatch
	// serving is the connection whose session is running, and closesInProgress counts the calls to close that have not
	// returned. Together they show where a panic happened.
	serving          *epollConn
	closesInProgress int

	mu          sync.Mutex
	posted      []func()
	postedSpare []func() // the batch being run, in which each function is set to nil as it starts; reused afterwards
	closed      bool
	wakePending atomic.Bool // a wakeup has been signaled but not yet handled
}

// connList is a queue of connections that the loop must revisit.
type connList struct {
	conns []*epollConn
	spare []*epollConn // the previous slice, kept for reuse
}

func (l *connList) add(c *epollConn) { l.conns = append(l.conns, c) }

// drain empties the list and calls f for each connection that was on it. f may add connections for the next drain.
func (l *connList) drain(f func(*epollConn)) {
	if len(l.conns) == 0 {
		return
	}
	conns := l.conns
	l.conns = l.spare[:0]
	for _, c := range conns {
		f(c)
	}
	clear(conns)
	l.spare = conns
}

func newLoop(d *Epoll) (*loop, error) {
	epfd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	wakefd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		unix.Close(epfd)
		return nil, err
	}
	l := &loop{
		driver: d, worker: d.handler.NewWorker(), epfd: epfd, wakefd: wakefd,
		readBuf: make([]byte, ReadBufferSize), writeBuf: make([]byte, 0, writeBufferSize),
		yielder: yielder{backoff: 1},
	}
	onCommit := func() { l.held.watching = false }
	l.held.wake = func() { l.post(onCommit) }
	if err := l.register(wakefd, unix.EPOLLIN|unix.EPOLLET, int32(wakefd), 0); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// register adds a descriptor to the loop's epoll set. Events for a connection carry its index and generation. Events
// for any other descriptor carry the descriptor number and generation 0.
func (l *loop) register(fd int, events uint32, index, generation int32) error {
	ev := unix.EpollEvent{Events: events, Fd: index, Pad: generation}
	return unix.EpollCtl(l.epfd, unix.EPOLL_CTL_ADD, fd, &ev)
}

// post schedules f on the loop and returns false if the loop has closed. It signals the eventfd under the mutex,
// because the descriptor number may be reused once the loop has closed.
func (l *loop) post(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.posted = append(l.posted, f)
	if l.wakePending.CompareAndSwap(false, true) {
		// Every write triggers an edge, so the counter never needs to be read. At one write per iteration it cannot
		// overflow in practice.
		one := uint64(1)
		_, _, _ = unix.RawSyscall(unix.SYS_WRITE, uintptr(l.wakefd), uintptr(unsafe.Pointer(&one)), 8)
	}
	return true
}

// stop makes run return once the functions that are already posted have run. It may be called from any goroutine.
func (l *loop) stop() { l.post(func() { l.stopping = true }) }

// run runs iterations until the loop is stopped.
func (l *loop) run() {
	for !l.stopping {
		l.iterateAsOuter(l.Wait())
	}
	l.step()
	l.shutdown()
	l.driver.wg.Done()
}

func (d *Epoll) working() (working, loops int) {
	for _, l := range d.loops {
		if l.working.Load() {
			working++
		}
	}
	return working, len(d.loops)
}

// iterate runs one iteration. It handles the first n events, and any further events that pollMore finds. Posted
// functions run first, so a message posted before a client sends a command is delivered before that command's reply.
func (l *loop) iterate(n int) {
	for handled := 0; ; {
		l.runPosted()
		l.wakePending.Store(true) // Posts need no system call until the runPosted below.
		for i := 0; i < n; {
			if served := l.serveBatch(l.events[i:n]); served > 0 {
				i += served
				continue
			}
			l.handleEvent(&l.events[i])
			i++
		}
		l.runPending()
		l.runPosted()
		handled += n
		if n = l.pollMore(handled); n == 0 {
			break
		}
	}
	mayYield := l.driver.handler.EndIteration(l.worker)
	l.yielder.mayYield = l.releaseHeld() && mayYield
}

// Wait implements Poller. It does not block if connections have pending work.
func (l *loop) Wait() int {
	switch {
	case len(l.pending.conns) > 0:
		return l.poll(0, 0)
	case l.activity.idle():
		return l.block(epollWaitIdle)
	case l.driver.dedicatedProcs:
		if n := l.poll(0, rawWaitMillis); n != 0 {
			return n + l.yielder.yield(l, n)
		}
	}
	return l.block(unix.EpollWait)
}

// block waits for events without a timeout, and returns their number.
func (l *loop) block(epollWait func(epfd int, events []unix.EpollEvent, millis int) (int, error)) int {
	began := time.Now()
	n, err := epollWait(l.epfd, l.events[:], -1)
	l.activity.recordWait(time.Since(began))
	if err != nil && err != unix.EINTR {
		panic(fmt.Sprintf("eventloop: epoll_wait: %v", err)) // only a bug, such as a bad descriptor, can cause this
	}
	return max(n, 0)
}

// rawWaitMillis is how long a busy loop waits in a raw system call before switching to a regular one. While any
// goroutine is in a regular system call, the Go runtime's monitor thread polls every 20 µs. That polling was measured
// at a tenth of a loaded node's CPU time. The runtime can still preempt a goroutine in a raw wait, because the
// preemption signal interrupts it.
const rawWaitMillis = 10

// poll waits up to timeout milliseconds in a raw system call. It stores events in l.events starting at offset, which
// must be less than maxEvents, and returns how many it stored.
func (l *loop) poll(offset, timeout int) int {
	n, _, err := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epfd),
		uintptr(unsafe.Pointer(&l.events[offset])), uintptr(maxEvents-offset), uintptr(timeout), 0, 0)
	switch err {
	case 0:
		return int(n)
	case unix.EINTR:
		return 0
	}
	panic(fmt.Sprintf("eventloop: epoll_wait: %v", err)) // only a bug, such as a bad descriptor, can cause this
}

// handleEvent handles one ready descriptor.
func (l *loop) handleEvent(ev *unix.EpollEvent) {
	if ev.Pad != 0 {
		if c := l.conn(ev); c != nil {
			c.handleEvents(ev.Events)
		}
		return
	}
	for _, ln := range l.listeners {
		if ln.fd == int(ev.Fd) {
			l.accept(ln)
		}
	}
	if nested := l.driver.nesting.nested.Load(); nested != nil && nested.loop.epfd == int(ev.Fd) {
		nested.runIteration()
	}
}

// conn returns the connection that an event refers to, or nil. An event can be stale, because its connection may have
// been closed earlier in this iteration and its index reused.
func (l *loop) conn(ev *unix.EpollEvent) *epollConn {
	if ev.Pad == 0 {
		return nil
	}
	if c := l.conns[ev.Fd]; c != nil && c.generation == ev.Pad {
		return c
	}
	return nil
}

// add stores c in l.conns and assigns its index.
func (l *loop) add(c *epollConn) {
	l.driver.sockets.add(c.sock)
	if n := len(l.free) - 1; n >= 0 {
		c.index, l.free = l.free[n], l.free[:n]
		l.conns[c.index] = c
		return
	}
	c.index = int32(len(l.conns))
	l.conns = append(l.conns, c)
}

func (l *loop) remove(c *epollConn) {
	l.conns[c.index] = nil
	l.free = append(l.free, c.index)
}

func (l *loop) runPending() {
	l.pending.drain(func(c *epollConn) {
		c.queued = false
		if !c.closed {
			c.process()
		}
	})
}

func (l *loop) runPosted() {
	if !l.wakePending.Load() {
		return
	}
	l.wakePending.Store(false)
	l.mu.Lock()
	list := l.posted
	l.posted, l.postedSpare = l.postedSpare[:0], list
	l.mu.Unlock()
	for i, f := range list {
		list[i] = nil
		f()
	}
	if cap(list) > maxRetainedPosts {
		l.postedSpare = nil
	}
}

// shutdown runs the remaining posted functions, sends whatever output the sockets accept, and closes the loop.
func (l *loop) shutdown() {
	for _, ln := range l.listeners {
		l.driver.closeSocket(ln.fd)
	}
	l.listeners = nil
	l.runPosted()
	l.releaseHeld()
	l.closeAll()
	l.driver.handler.EndIteration(l.worker)
	l.close()
	// Also close the connections that the accepting loop has handed over in the meantime.
	for _, f := range l.posted {
		f()
	}
	l.posted = nil
	l.closeAll()
}

func (l *loop) closeAll() {
	for _, c := range l.conns {
		if c != nil {
			c.flush()
			c.close()
		}
	}
}

// close closes the loop's descriptors. Later calls to post fail.
func (l *loop) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	unix.Close(l.epfd)
	unix.Close(l.wakefd)
}

// listen registers a listening socket with the loop.
func (l *loop) listen(ln listener) error {
	if err := l.register(ln.fd, unix.EPOLLIN, int32(ln.fd), 0); err != nil {
		l.driver.closeSocket(ln.fd)
		return err
	}
	l.listeners = append(l.listeners, ln)
	l.driver.sockets.add(ln.fd)
	return nil
}

// pauseAccept stops polling a listener for acceptBackoff.
func (l *loop) pauseAccept(fd int) {
	ev := unix.EpollEvent{Fd: int32(fd)}
	if unix.EpollCtl(l.epfd, unix.EPOLL_CTL_MOD, fd, &ev) != nil {
		return // the accept is then retried immediately
	}
	time.AfterFunc(acceptBackoff, func() {
		l.post(func() {
			// If the listener has been closed meanwhile, its descriptor number may belong to a connection by now.
			if !slices.ContainsFunc(l.listeners, func(ln listener) bool { return ln.fd == fd }) {
				return
			}
			ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}
			_ = unix.EpollCtl(l.epfd, unix.EPOLL_CTL_MOD, fd, &ev) // cannot fail, because it allocates nothing
		})
	})
}
