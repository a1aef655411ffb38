package eventloop

import (
	"runtime/debug"
	"slices"
)

// Runners implements Driver.
func (d *Epoll) Runners() []Runner {
	runners := make([]Runner, len(d.loops))
	for i, l := range d.loops {
		runners[i] = l
	}
	return runners
}

var _ Poller = (*loop)(nil)

// Wake implements Poller.
func (l *loop) Wake() { l.post(func() {}) }

// Iterate implements Poller.
func (l *loop) Iterate(events int) (failure *Failure) {
	defer l.recoverSession(&failure)
	l.iterateAsOuter(events)
	return nil
}

// Shutdown implements Runner.
func (l *loop) Shutdown() (failure *Failure) {
	defer l.recoverSession(&failure)
	l.stop()
	l.run()
	return nil
}

// recoverSession must be deferred. After a recoverable panic, it resets the loop and sets *failure. It does not call
// recover otherwise, so that any other panic ends the process with its original stack trace.
func (l *loop) recoverSession(failure **Failure) {
	if l.recoverable() {
		f := &Failure{Panic: recover(), Stack: debug.Stack(), Client: l.serving.Remote}
		f.Closed = l.reset()
		l.step() // ends the iteration that the panic interrupted
		*failure = f
	}
}

// recoverable reports whether the loop was interrupted in a call to a Disposable session. It is false if a connection
// was being closed, because that connection's resources can no longer be released.
func (l *loop) recoverable() bool {
	if l.serving == nil || l.closesInProgress > 0 {
		return false
	}
	_, ok := l.serving.session.(Disposable)
	return ok
}

// reset prepares the loop to run again after a recoverable panic, and returns the number of connections that it closed.
//
// It closes every connection, because the interrupted iteration has consumed edge-triggered events and input without
// delivering them. The failed connection is closed first, because closing another connection could flush the failed
// connection's incomplete output.
func (l *loop) reset() (closed int) {
	failed := l.serving
	l.serving, closed = nil, len(l.conns)-len(l.free)
	failed.session.(Disposable).Abandon()
	failed.close()
	for _, c := range l.conns {
		if c != nil {
			c.close()
		}
	}
	l.pending, l.held.connList, l.batch = connList{}, connList{}, readBatch{}
	l.writeBuf = make([]byte, 0, writeBufferSize)

	// Posted functions must not be lost, because they drive transactions that hold locks. The wakeup below causes
	// another iteration, which sends any output that the closed sessions left for other nodes.
	l.mu.Lock()
	notRun := slices.DeleteFunc(l.postedSpare, func(f func()) bool { return f == nil })
	l.posted, l.postedSpare = append(notRun, l.posted...), nil
	l.wakePending.Store(false)
	l.mu.Unlock()
	l.Wake()
	return closed
}
