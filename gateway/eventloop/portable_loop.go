package eventloop

import "sync"

// portableLoop is an event loop of the portable driver. It has a goroutine only while it has connections or work.
// Functions can still be posted after the last connection has closed, so that its transactions can finish and release
// their locks.
type portableLoop struct {
	driver *Portable
	worker any

	// These fields belong to the loop's goroutine. A closed connection stays in conns, and in the driver's wait group,
	// until the loop has run out of work, because closing a session can post more.
	conns, closed int

	mu      sync.Mutex
	wake    sync.Cond
	running bool
	posted  []func()
	ready   []*portableConn // connections that have events or may have output
}

func (d *Portable) newLoop() *portableLoop {
	l := &portableLoop{driver: d, worker: d.handler.NewWorker()}
	l.wake.L = &l.mu
	return l
}

// post schedules f on the loop. It may be called from any goroutine.
func (l *portableLoop) post(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.posted = append(l.posted, f)
	l.wakeLocked()
}

// wakeLocked makes the loop run an iteration. The caller must hold l.mu.
func (l *portableLoop) wakeLocked() {
	if l.running {
		l.wake.Signal()
		return
	}
	l.running = true
	go func() {
		for l.awaitWork() {
			l.iterate()
		}
	}()
}

// awaitWork blocks until there is work. If it returns false, the loop has no connections and its goroutine must exit.
func (l *portableLoop) awaitWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.posted)+len(l.ready) == 0 {
		for ; l.closed > 0; l.closed-- {
			l.conns--
			l.driver.wg.Done()
		}
		if l.conns == 0 {
			l.running = false
			return false
		}
		l.wake.Wait()
	}
	return true
}

func (l *portableLoop) iterate() {
	d := l.driver
	if d.beforeIteration != nil {
		d.beforeIteration()
	}
	l.mu.Lock()
	posted, ready := l.posted, l.ready
	l.posted, l.ready = nil, nil
	// Input that arrives from now on waits for the next iteration, so that it cannot overtake a posted function.
	events := make([]connInbox, len(ready))
	for i, c := range ready {
		events[i], c.inbox, c.ready = c.inbox, connInbox{}, false
	}
	l.mu.Unlock()
	for _, f := range posted {
		f()
	}
	for i, c := range ready {
		c.handleEvents(events[i])
	}
	d.handler.EndIteration(l.worker)
	if d.gate.Log != nil {
		d.gate.Log.FlushDue()
	}
}
