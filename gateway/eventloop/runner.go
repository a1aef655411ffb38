package eventloop

import "fmt"

// Runner controls one event loop.
type Runner interface {
	// Shutdown stops the loop as in Driver.Close, and returns nil once its sessions are closed. It may be used only
	// with Options.Supervised. A Poller shuts down on the calling goroutine and can fail as in Iterate, in which case
	// the caller must call Shutdown again.
	Shutdown() *Failure
	// CloseHeldConns closes the connections whose output is waiting for a commit. The outcome of their commands is
	// unknown. It may be called from any goroutine, and does not wait.
	CloseHeldConns()
}

// Poller is a Runner that has no goroutine of its own under Options.Supervised. Its owner calls Wait and Iterate in
// turn, and finally Shutdown. These calls must not overlap. Epoll's loops are Pollers, and the portable driver is not.
type Poller interface {
	Runner
	// Wait blocks until the loop has work, and returns the number of ready events, which may be 0.
	Wait() (events int)
	// Wake makes the current or the next Wait return, unless an iteration is running. It may be called from any
	// goroutine, and does not wait.
	Wake()
	// Iterate runs the posted functions and handles the events that Wait has found.
	//
	// If a Disposable session panics, Iterate closes all of the loop's connections, without flushing them, and returns
	// the failure. The loop keeps its listeners, its worker and its posted functions, and can continue. No other panic
	// is recovered.
	Iterate(events int) *Failure
}

// Disposable is a Session that can safely be discarded after a panic in its Data method or in a function passed to
// Conn.Post. Calling Abandon and closing the loop's connections must leave all other state consistent.
type Disposable interface {
	Session
	// Abandon releases whatever the interrupted call may still hold. It is called on the loop. Closed is called
	// afterwards, unless the interrupted call had already closed the connection.
	Abandon()
}

// Failure describes a panic from which an event loop has recovered.
type Failure struct {
	Panic  any
	Stack  []byte
	Client string // remote address of the connection that was being served
	Closed int    // number of connections that were closed as a result
}

// Error implements error.
func (f *Failure) Error() string { return fmt.Sprintf("panic while serving %s: %v", f.Client, f.Panic) }
