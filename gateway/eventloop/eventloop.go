package eventloop

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

const (
	// ReadBufferSize is the maximum number of bytes that a loop reads at once, unless it is in the middle of a long
	// request. It fits several hundred pipelined commands.
	ReadBufferSize = 64 << 10
	// SoftOutputLimit is the amount of unsent output at which a session stops receiving input. It is large enough to
	// keep a socket busy.
	SoftOutputLimit = 1 << 20
	// maxWritePerIteration is how many bytes a loop sends on one connection before serving other connections. The
	// kernel takes about a millisecond to process this amount. With a smaller limit, replies with 1 MB values would be
	// copied, because unsent output moves to a private buffer.
	maxWritePerIteration = 1 << 20
	// writeBufferSize is the initial size of the write buffer that a loop's connections share.
	writeBufferSize = 64 << 10
	// maxRetainedWriteBuf is the largest shared write buffer that is kept between iterations.
	maxRetainedWriteBuf = 4 << 20
	// acceptBackoff is how long a listener pauses when there are no file descriptors or no memory for a new connection.
	// Retrying immediately would spin.
	acceptBackoff = 50 * time.Millisecond
	// keepAliveProbes is the number of unanswered keepalive probes after which a connection is closed. The probes are
	// spaced so that together they take one keepalive interval.
	keepAliveProbes = 3
	// maxRetainedPosts is the largest capacity at which the slice of posted functions is kept for reuse.
	maxRetainedPosts = 4096
)

// Session implements the protocol on a connection. All its methods are called on the connection's loop.
type Session interface {
	// Data receives all unconsumed input, appends replies to Conn.W, and returns the number of bytes consumed. It must
	// stop at an incomplete command. It must also stop if the connection is paused or closing, or if Conn.W holds
	// SoftOutputLimit bytes. Data is called again when more input arrives or the condition clears. See also
	// Conn.ReadInto.
	//
	// The driver owns the input and reuses its memory, possibly for another connection, as soon as Data returns.
	Data(in []byte) (consumed int)
	// Closed is called once, after the last read and write but before the socket is closed. A client that sees EOF can
	// therefore rely on the session's state, such as its subscriptions, being gone.
	Closed()
}

// Opener creates the session for a new connection. worker is the value that NewWorker returned for the connection's
// loop. Returning nil rejects the connection: anything written to c.W is sent, and the connection is closed.
type Opener func(c *Conn, worker any) Session

// Handler provides the application's per-loop state and hooks to a driver.
type Handler interface {
	// NewWorker creates the state that all connections of a loop share. It is called once per loop, which for the
	// portable driver normally means once per connection.
	NewWorker() any
	// EndIteration is called at the end of each iteration, before the loop waits for events again. It returns true if
	// none of the loop's clients is waiting for a reply from outside the loop. The loop may then briefly yield its CPU
	// to let more commands arrive.
	EndIteration(worker any) (mayYield bool)
	// Prefetch shows the handler the input of several connections before any of them is served, so that it can warm the
	// CPU cache. It must not retain the list or the input.
	Prefetch(worker any, list []Input)
}

// Coalescer is a worker that batches its output to other nodes until the end of each iteration; see
// Handler.EndIteration.
type Coalescer interface {
	// FlushReplies sends the client replies that are ready, and reports whether there is output for other nodes. The
	// iteration may continue afterwards.
	FlushReplies() (sends bool)
}

// Input is newly read data for a session that has no older input buffered. The session receives it in the current
// iteration, unless its connection is closed or paused first.
type Input struct {
	Session Session
	In      []byte
}

// Options configures a Driver.
type Options struct {
	Loops    int  // number of event loops
	Portable bool // use the portable driver instead of epoll
	// SharedLoops makes the portable driver serve all connections on a fixed number of loops, as epoll does, instead of
	// giving each its own. The simulation uses it to batch the commands of several clients.
	SharedLoops bool
	// BeforeIteration, if not nil, is called by the portable driver's loops. Tests use it to delay them.
	BeforeIteration func()
	// DedicatedProcs indicates that GOMAXPROCS has been raised by one per loop, so a loop may keep its scheduler P
	// while it waits for events.
	DedicatedProcs bool
	// Supervised indicates that the caller runs the loops, through Driver.Runners. Otherwise the driver starts them,
	// and every panic on them ends the process. A supervised driver cannot be nested in Outer.
	Supervised bool
	// Log, if not nil, is the log whose commit position gates output; see OutputGate.
	Log *changelog.Log
	// Outer, if not nil, is a driver whose loop may run this driver's iterations, which saves waking a second
	// goroutine. That happens only if both drivers have exactly one loop, the iterations are short, and Outer's loop is
	// not stalled. NonBlocking reports whether this driver's sessions can currently run without blocking. It must be
	// safe for concurrent use.
	Outer       Driver
	NonBlocking func() bool
}

// Driver serves connections until it is closed.
type Driver interface {
	// Serve takes ownership of a TCP or Unix listener and calls open for each connection that it accepts.
	Serve(l net.Listener, open Opener) error
	// CloseListeners closes the listening sockets, so that new clients are refused and can try another server.
	CloseListeners()
	// Sever refuses new clients and breaks all connections, even if the loops are blocked. Unsent output is lost. The
	// driver must still be closed.
	Sever()
	// Adopt hands an existing connection to the loop that has the given worker, and calls open to create its session.
	// The driver owns the socket from then on, even if Adopt returns an error.
	Adopt(sock net.Conn, worker any, open Opener) error
	// Workers returns the worker of each event loop. It returns nil if every connection has its own loop.
	Workers() []any
	// Runners returns the Runner of each event loop. The portable driver has one Runner for all its connections.
	Runners() []Runner
	// Close sends whatever output the sockets accept promptly, closes all connections, and waits until all sessions are
	// closed. A supervised driver is closed through its Runners instead.
	Close()
}

// Conn is a connection that is served by a Driver. Its methods must be called on its loop, except for Post, PostLoop,
// Uncork, Worker, Unsent and TargetFilled.
type Conn struct {
	connOutput
	connInput
	// Remote and Local are the addresses in "ip:port" form. For a Unix socket, both are "path:0".
	Remote, Local string
	// CloseOnHangup closes a paused connection as soon as its client hangs up. Otherwise a hangup is only handled after
	// the connection has been resumed and its last reply sent.
	CloseOnHangup bool
	// OnHangup, if not nil, is called at least once if the client hangs up while the connection is paused.
	OnHangup func()
	// FinishInput keeps the connection open after its client has gone, until the session has processed all input that
	// has arrived. The output is discarded in the meantime. Otherwise a reset or a failed write closes it at once.
	FinishInput bool

	session     Session
	worker      any
	paused      bool
	corks       int  // calls of Cork that have not been undone
	closing     bool // close once the output has been sent
	closed      bool
	hangup      bool // the client has stopped sending, but input may still be unread
	broken      bool // the client has gone, so output is discarded; see FinishInput
	unprocessed bool // the session has yet to process the field in, or has called Redeliver
	in          inputBuffer
	drv         connDriver
}

// connDriver is the driver-specific part of a connection.
type connDriver interface {
	post(f func())
	postLoop(f func())
	borrowBuffer()
	flush()
	trySend(b []byte) (n int)
	close()
	resume()
	fd() int
	detach() (net.Conn, error)
}

// Post schedules f on the connection's loop. It may be called from any goroutine and never blocks. f does not run if
// the connection has been closed. Post calls AwaitCommit before f runs, so any output that f writes waits for the
// node's earlier changes to commit.
func (c *Conn) Post(f func()) { c.drv.post(f) }

// PostLoop schedules f on the connection's loop, even if the connection has been closed. f must flush any connections
// that it writes to. PostLoop may be called from any goroutine and never blocks.
func (c *Conn) PostLoop(f func()) { c.drv.postLoop(f) }

// Worker returns the value that NewWorker returned for the connection's loop. Connections with the same worker share a
// loop. It may be called from any goroutine.
func (c *Conn) Worker() any { return c.worker }

// Unsent returns the number of output bytes that were still unsent after the last flush. It may be called from any
// goroutine.
func (c *Conn) Unsent() int64 { return c.unsent.Load() }

// Pause suspends calls to Session.Data until Resume is called.
func (c *Conn) Pause() { c.paused = true }

// Resume undoes Pause and continues with any unprocessed input.
func (c *Conn) Resume() {
	if c.paused {
		c.paused = false
		c.drv.resume()
	}
}

// Redeliver makes the driver call Session.Data once the connection is not paused, even if there is no input. It is for
// a session that has unprocessed input of its own, and must not be used while the session is reading a large argument.
func (c *Conn) Redeliver() { c.unprocessed = true }

// Paused reports whether the connection is paused.
func (c *Conn) Paused() bool { return c.paused }

// Cork keeps the connection's output from being sent until Uncork has been called as often as Cork. Unlike Pause, it
// lets the session finish its current input, so the commands of a pipeline can share one wait. The session receives no
// further input in the meantime.
func (c *Conn) Cork() { c.corks++ }

// Corked reports whether a call of Cork has not been undone yet.
func (c *Conn) Corked() bool { return c.corks > 0 }

// Uncork undoes one call of Cork. It may be called from any goroutine and never blocks.
func (c *Conn) Uncork() {
	c.PostLoop(func() {
		if c.corks--; c.corks == 0 && !c.closed {
			c.drv.flush()
			c.drv.resume()
		}
	})
}

// BorrowBuffer makes W use the loop's shared write buffer, unless W already has a buffer. Call it before writing to W
// outside a session callback, to save an allocation.
func (c *Conn) BorrowBuffer() { c.drv.borrowBuffer() }

// Flush sends as much of W as the socket accepts. The driver sends the rest later.
func (c *Conn) Flush() { c.drv.flush() }

// Send is equivalent to appending b to W and calling Flush, but does not copy the bytes that the socket accepts at
// once. It does not retain b.
func (c *Conn) Send(b []byte) {
	if len(c.W.Buf) == 0 && c.corks == 0 && !c.closed && !c.mustHold() {
		b = b[c.drv.trySend(b):]
	}
	c.drv.borrowBuffer()
	c.W.Buf = bulk.Append(c.W.Buf, b)
	c.drv.flush()
}

// CloseAfterReply closes the connection once its output has been sent.
func (c *Conn) CloseAfterReply() { c.closing = true }

// Close closes the connection immediately.
func (c *Conn) Close() { c.drv.close() }

// Detach removes the connection from its loop and returns its socket, which the caller then owns. The session must have
// consumed all input, and unflushed output is lost. On error the socket is closed.
func (c *Conn) Detach() (net.Conn, error) { return c.drv.detach() }

// Closing reports whether the connection is closing or closed.
func (c *Conn) Closing() bool { return c.closing || c.closed }

// FD returns the socket's file descriptor, as shown by CLIENT LIST, or -1 if it has none.
func (c *Conn) FD() int { return c.drv.fd() }

// IsUnix reports whether the client is connected over a Unix socket.
func (c *Conn) IsUnix() bool {
	return c.Remote == c.Local && strings.HasSuffix(c.Local, ":0") && c.Local != noAddress
}

// noAddress is the placeholder for an unknown socket address.
const noAddress = "?:0"

// Unread returns the number of buffered input bytes that the session has not consumed.
func (c *Conn) Unread() int { return c.in.len() }

// inputBlocked reports whether the session must not receive input right now. queued is the amount of unsent output
// outside W.
func (c *Conn) inputBlocked(queued int) bool {
	return c.paused || c.corks > 0 || c.closing || len(c.W.Buf)+queued >= SoftOutputLimit || c.overLimit()
}

// HungUp reports whether the client has stopped sending or has gone.
func (c *Conn) HungUp() bool { return c.hangup || c.broken }

// abandoned reports whether the connection must be closed because its client has hung up; see CloseOnHangup.
func (c *Conn) abandoned() bool { return c.paused && c.CloseOnHangup && c.HungUp() }

// reportHangup calls OnHangup if that is due.
func (c *Conn) reportHangup() {
	if c.OnHangup != nil && c.HungUp() {
		c.OnHangup()
	}
}

// clientHasGone reports whether the error of a write means that the connection has ended, so that reads will fail too
// once they have returned the remaining input. That is not so if the node has run out of buffers, for example.
func clientHasGone(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	switch errno {
	case syscall.EPIPE, syscall.ECONNRESET, syscall.ECONNABORTED, syscall.ENOTCONN, syscall.ETIMEDOUT,
		syscall.EHOSTUNREACH, syscall.ENETUNREACH:
		return true
	}
	return false
}

// deliver passes the buffered input, followed by fresh, to the session. It does not retain fresh, because the caller
// reuses that memory.
func (c *Conn) deliver(fresh []byte) {
	fresh, ready := c.fillTarget(fresh)
	if !ready {
		return
	}
	input := fresh
	if c.in.len() > 0 {
		c.in.append(fresh)
		input = c.in.bytes()
	}
	c.unprocessed = false
	used := c.session.Data(input)
	if c.closed {
		return
	}
	if c.in.len() > 0 {
		c.in.consume(used)
	} else {
		c.in.append(fresh[used:])
	}
	c.unprocessed = c.unprocessed || c.in.len() > 0 && c.inputBlocked(0)
}

// updateUnsent updates the value of Unsent. queued is the amount of unsent output outside W and the gate.
func (c *Conn) updateUnsent(queued int) {
	c.released = len(c.W.Buf)
	n := int64(c.released + queued)
	if c.held != nil {
		n += int64(c.held.Len())
	}
	if c.unsent.Load() != n {
		c.unsent.Store(n)
	}
}

// PostFunc schedules f on an event loop. It never blocks, and returns false if the loop has stopped.
type PostFunc func(f func()) bool

// Loops returns a PostFunc for each event loop of a driver. It returns nil if every connection has its own loop.
func Loops(d Driver) []PostFunc {
	if shared, ok := d.(interface{ postFuncs() []PostFunc }); ok {
		return shared.postFuncs()
	}
	return nil
}

// Working returns how many event loops a driver has, and how many of them are not waiting for events at this instant.
// Both are 0 unless the driver uses epoll.
func Working(d Driver) (working, loops int) {
	if epoll, ok := d.(interface{ working() (int, int) }); ok {
		return epoll.working()
	}
	return 0, 0
}
