package replication

import (
	"io"
	"net"
	"sync"
)

// Network performs the I/O of replication links. It reads all links on a dedicated event loop, so that records and
// acknowledgements are processed no matter how long a command runs. Writes bypass that loop.
type Network interface {
	// NewWriter returns the writer for sock, which the caller must release with Disconnect. It must be called
	// before Adopt.
	NewWriter(sock net.Conn) (LinkWriter, error)
	// Adopt passes the socket's input to r. It takes ownership of sock even if it returns an error.
	Adopt(sock net.Conn, r LinkReader) error
	// Close closes all adopted sockets, and waits until their readers have been notified.
	Close()
}

// LinkWriter lets any goroutine write to a link. Calls to Write and TryWrite must not be concurrent.
type LinkWriter interface {
	// Write blocks until everything has been written.
	io.Writer
	// TryWrite writes a prefix of b without blocking. The next write must start with all of b[n:], because TLS may
	// already have encrypted and sent some of those bytes.
	TryWrite(b []byte) (n int, err error)
	// Disconnect shuts the link down in both directions.
	Disconnect()
	// Retransmitting reports whether the remote machine has failed to acknowledge a retransmitted packet.
	Retransmitting() bool
	// Unreachable reports whether the remote machine has acknowledged no packets for several seconds.
	Unreachable() bool
}

// LinkReader consumes the input of a link. Its methods are called on the Network's event loop.
type LinkReader interface {
	// OnData receives all unconsumed input and returns the number of bytes consumed. An error closes the link.
	OnData(flow FlowControl, in []byte) (used int, err error)
	// OnClose is called once, when the link has closed. reason is the error from OnData, or nil if there was none.
	OnClose(reason error)
}

// FlowControl lets a LinkReader stop and restart its input.
type FlowControl interface {
	// Pause suspends calls to OnData until Resume is called. Both must be called on the event loop.
	Pause()
	Resume()
	// Post schedules f on the event loop. It may be called from any goroutine.
	Post(f func())
}

// lockedWriter serializes writes from several goroutines. A socket may accept a long frame in parts, and other frames
// must not be interleaved with them.
type lockedWriter struct {
	LinkWriter
	mu sync.Mutex
}

// Write implements LinkWriter.
func (w *lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.LinkWriter.Write(b)
}
