package eventloop

import "fmt"

// Runner controls one event loop.
type Runner interface {
	// Run runs the loop on the calling goroutine. It may be used only with Options.Supervised, and calls must not
	// overlap. It returns nil once the loop has stopped and its sessions are closed.
	//
	// If a Disposable session panics, Run closes all of the loop's connections, without flushing them, and returns the
	// failure. The loop keeps its listeners, its worker and its posted functions, and the caller must call Run again.
	// No other panic is recovered, and the portable driver never recovers panics.
	Run() *Failure
	// Stop asks the loop to stop as in Driver.Close, but does not wait. It may be called from any goroutine.
	Stop()
	// CloseHeldConns closes the connections whose output is waiting for a commit. The outcome of their commands is
	// unknown. It may be called from any goroutine, and does not wait.
	CloseHeldConns()
}

// Disposable is a Session that can safely be discarded after a panic in its Data method or in a function passed to
// Conn.Post. Calling Abandon and closing the loop's connections must leave all other state consistent.
type Disposable interface {
	Session
	// Abandon releases whatever the interrupted call may still hold. It is called on the loop. Closed is called
	// afterwards, unless the interrupted call had already closed the connection.
	Abandon()
}

// Failure describes a panic that ended a run of an event loop.
type Failure struct {
	Panic  any
	Stack  []byte
	Client string // remote address of the connection that was being served
	Closed int    // number of connections that were closed as a result
}

// Error implements error.
func (f *Failure) Error() string { return fmt.Sprintf("panic while serving %s: %v", f.Client, f.Panic) }
