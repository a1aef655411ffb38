package eventloop

import (
	"net"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

const (
	// ReadBuffer is what a loop reads at once: some hundred pipelined commands.
	ReadBufferSize = 64 << 10
	// SoftOutput is how much unsent output a connection may have before its session gets no
	// more input: enough to keep a socket busy.
	SoftOutputLimit = 1 << 20
	// sendAtOnce is how much output of one connection a loop sends before it serves others: what the system does in about a
	// millisecond. With less, replies with values of a megabyte would be copied, as what is left moves to another buffer.
	maxWritePerIteration = 1 << 20
	// writeBuffer is the size of the write buffer that the connections of a loop share,
	// until one needs more.
	writeBufferSize = 64 << 10
	// keepScratch is the largest shared write buffer that is kept between turns.
	maxRetainedWriteBuf = 4 << 20
	// acceptRest is how long a listener pauses when the process or the system has no files or
	// memory for another connection: to try again at once would spin.
	acceptBackoff = 50 * time.Millisecond
	// keepAliveProbes is how many unanswered keepalive probes end a connection.
	// They are sent so often that all of them take one more keepalive time.
	keepAliveProbes = 3
	// keptPosts is the longest list of posted functions whose memory is kept.
	maxRetainedPosts = 4096
)

// Session is the protocol side of a connection. All calls come from the
// connection's loop.
type Session interface {
	// Data gets all input not consumed so far and returns how much it has consumed. It appends
	// replies to the connection's W. It stops when the rest is no whole command, or when the
	// connection is paused, closing, or has SoftOutput bytes of output in W. It is called again
	// when there is more input, or when the reason it has stopped for is over. See also
	// Conn.ReadInto.
	Data(in []byte) (consumed int)
	// Closed is called once, after the connection has ended.
	Closed()
}

// Opener makes the session of a new connection. worker is what the connection's
// loop got from NewWorker. A nil session refuses: what was written to c.W is sent and
// the connection is closed.
type Opener func(c *Conn, worker any) Session

// Handler is what is behind the loops.
type Handler interface {
	// NewWorker makes what all connections of a loop share; it is called once
	// for each loop, or for each connection where each has its own goroutine.
	NewWorker() any
	// Turn is called at the end of each turn of a loop, before it waits for events again.
	// mayYield tells that none of the loop's clients waits for a reply from elsewhere, so that
	// the loop may yield its processor for a moment to let more commands come.
	EndIteration(worker any) (mayYield bool)
	// Arrived gets the input of several connections of a loop before the first of them is
	// served. It must not keep the list, nor the input.
	Prefetch(worker any, list []Input)
}

// Gatherer is a worker that sends to other nodes at the end of a turn, see Handler.Turn.
type Coalescer interface {
	// Answer sends the replies that are ready, and tells whether there is something for other nodes. The turn may go on after it.
	FlushReplies() (sends bool)
}

// Arrival is the input of a session that has no older input left. The session gets it in this
// turn, unless its connection is closed or paused before.
type Input struct {
	Session Session
	In      []byte
}

// Options tell how connections are driven.
type Options struct {
	Loops    int  // event loops
	Portable bool // the driver of every system, in place of them
	// OwnProcs tells that GOMAXPROCS has been raised by one for each loop, so that a loop may
	// keep its processor while it waits for clients.
	DedicatedProcs bool
	// Log, if not nil, is what output waits for: see Gate.
	Log *changelog.Log
	// Outer, if it has one loop as this driver has, runs this one's turns while they are short and it is not held up itself.
	// Quick tells whether sessions return at once just now; any goroutine calls it.
	Outer       Driver
	NonBlocking func() bool
}

// Driver serves connections until it is closed.
type Driver interface {
	// Serve takes over a listening TCP or Unix socket, whose connections open opens.
	Serve(l net.Listener, open Opener) error
	// Refuse closes the listening sockets: who wants to connect is refused, and finds another server if it knows one.
	CloseListeners()
	// Adopt gives an existing connection to the loop that has this worker; open opens its
	// session. The driver owns the socket from then on, even after an error.
	Adopt(sock net.Conn, worker any, open Opener) error
	// Workers returns the workers of the loops that have several connections; none
	// where each connection has a loop of its own.
	Workers() []any
	// GiveUp ends the connections whose output waits for the log: nobody will know what has become of their commands.
	CloseHeldConns()
	// Close sends what the sockets take at once, ends all connections, and waits until all
	// sessions are closed.
	Close()
}

// Conn is one connection. Its methods are for its loop only, but for Post,
// PostLoop, Worker, Unsent and Arrived.
type Conn struct {
	connOutput
	connInput
	// Remote and Local are addresses as text, "ip:port". Those of a Unix socket are both "path:0".
	Remote, Local string
	// EndOnHangup ends a paused connection as soon as its client hangs up. Otherwise a hangup is
	// noticed after the connection was resumed and its last reply sent.
	CloseOnHangup bool

	session     Session
	worker      any
	paused      bool
	closing     bool // end after the output is sent
	closed      bool
	hangup      bool // the client sends no more, though some may be unread
	unprocessed bool // in holds what the session has not been asked about
	in          []byte
	drv         connDriver
}

// connDriver is a driver's side of one connection.
type connDriver interface {
	post(f func())
	postLoop(f func())
	borrowBuffer()
	flush()
	close()
	resume()
	fd() int
	detach() (net.Conn, error)
}

// Post makes the loop run f. It may be called from any goroutine and never
// blocks. f does not run if the connection has ended.
func (c *Conn) Post(f func()) { c.drv.post(f) }

// PostLoop makes the connection's loop run f, even if the connection has ended. f must flush the
// connections that it writes to. It may be called from any goroutine and never blocks.
func (c *Conn) PostLoop(f func()) { c.drv.postLoop(f) }

// Worker returns what the connection's loop got from NewWorker. Connections with
// the same one share a loop. It may be called from any goroutine.
func (c *Conn) Worker() any { return c.worker }

// Unsent returns how many bytes of output the socket has not taken, as of the
// last attempt. It may be called from any goroutine.
func (c *Conn) Unsent() int64 { return c.unsent.Load() }

// Pause stops calls of Data until Resume.
func (c *Conn) Pause() { c.paused = true }

// Resume goes on with what is unread.
func (c *Conn) Resume() {
	if c.paused {
		c.paused = false
		c.drv.resume()
	}
}

// Paused tells whether the connection is paused.
func (c *Conn) Paused() bool { return c.paused }

// BorrowBuffer makes W use the loop's shared write buffer, unless it has a buffer of its own. Call
// it before writing outside of calls of the session: it saves an allocation.
func (c *Conn) BorrowBuffer() { c.drv.borrowBuffer() }

// Flush sends W as far as the socket takes it; the rest follows by itself.
func (c *Conn) Flush() { c.drv.flush() }

// CloseAfterReply ends the connection once its output is sent.
func (c *Conn) CloseAfterReply() { c.closing = true }

// Close ends the connection now.
func (c *Conn) Close() { c.drv.close() }

// Detach ends the connection for its loop, and returns its socket for others to go on with. The session must have
// consumed all input, and output that was not flushed is lost. After an error the socket is closed.
func (c *Conn) Detach() (net.Conn, error) { return c.drv.detach() }

// Closing tells whether the connection is about to end, or has.
func (c *Conn) Closing() bool { return c.closing || c.closed }

// FD is the number of the socket, for CLIENT LIST; -1 where there is none.
func (c *Conn) FD() int { return c.drv.fd() }

// IsUnix tells whether the client has connected to a Unix socket.
func (c *Conn) IsUnix() bool {
	return c.Remote == c.Local && strings.HasSuffix(c.Local, ":0") && c.Local != noAddress
}

// noAddress stands for the address of a socket that has none.
const noAddress = "?:0"

// Unread returns how many bytes of input wait for the session.
func (c *Conn) Unread() int { return len(c.in) }

// stopped tells whether the session must not get input now. queued is the unsent output beside W.
func (c *Conn) inputBlocked(queued int) bool {
	return c.paused || c.closing || len(c.W.Buf)+queued >= SoftOutputLimit || c.overLimit()
}

// data gives the session its unread input, followed by fresh. The caller reuses the memory of fresh.
func (c *Conn) deliver(fresh []byte) {
	fresh, full := c.fillTarget(fresh)
	if !full {
		return
	}
	all := fresh
	if len(c.in) > 0 {
		c.in = bulk.Append(c.in, fresh)
		all = c.in
	}
	c.unprocessed = false
	used := c.session.Data(all)
	if c.closed {
		return
	}
	c.retainInput(all[used:], used)
	c.unprocessed = len(c.in) > 0 && c.inputBlocked(0)
}

// keep stores unread input. Fresh bytes get a buffer of their own; kept ones stay in theirs, unless
// a long command before them has left it mostly empty.
func (c *Conn) retainInput(rest []byte, used int) {
	switch {
	case len(rest) == 0:
		c.in = nil
	case len(c.in) == 0 || used > ReadBufferSize && len(rest) <= used:
		c.in = append(make([]byte, 0, len(rest)+len(rest)/4), rest...)
	default:
		c.in = rest
	}
}

// left notes what is unsent: what W has, and so many bytes beside it.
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

// PostFunc makes an event loop run f. It never blocks, and returns false if the loop has ended.
type PostFunc func(f func()) bool

// Loops returns a PostFunc for each event loop of a driver. It returns none for the portable driver, in which every
// connection has its own goroutine.
func Loops(d Driver) []PostFunc {
	if shared, ok := d.(interface{ postFuncs() []PostFunc }); ok {
		return shared.postFuncs()
	}
	return nil
}
