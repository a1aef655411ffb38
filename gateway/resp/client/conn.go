package client

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"github.com/troupedb/troupe/shard/reply"
)

// Limits on a reply. The server is not trusted and may announce any length.
const (
	maxBulkBytes = 64 << 20 // the largest reply in the tests is a few MiB
	maxElems     = 8 << 20  // a map counts two per entry
	maxDepth     = 64       // deeper than any reply that Redis produces
)

// Conn is one client connection. It is not safe for concurrent use.
type Conn struct {
	net     net.Conn
	in      *bufio.Reader
	maxBulk int
}

// Dial connects to addr ("host:port") within timeout.
func Dial(addr string, timeout time.Duration) (*Conn, error) {
	c, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return NewConn(c), nil
}

// NewConn returns a client that uses an established connection.
func NewConn(c net.Conn) *Conn { return NewBufferedConn(c, bufio.NewReader(c)) }

// NewBufferedConn is like NewConn, but reads the connection through in, which may already hold replies.
func NewBufferedConn(c net.Conn, in *bufio.Reader) *Conn {
	return &Conn{net: c, in: in, maxBulk: maxBulkBytes}
}

// SetMaxBulk sets the maximum size of a string in a reply, in bytes. The default is 64 MiB.
func (c *Conn) SetMaxBulk(bytes int) { c.maxBulk = bytes }

// Close closes the connection.
func (c *Conn) Close() error { return c.net.Close() }

// Send writes one command as an array of bulk strings.
func (c *Conn) Send(args ...[]byte) error {
	return c.SendRaw(Command(args...))
}

// SendRaw writes bytes without encoding them.
func (c *Conn) SendRaw(b []byte) error {
	_, err := c.net.Write(b)
	return err
}

// Do sends one command and reads its reply.
func (c *Conn) Do(timeout time.Duration, args ...string) (Value, error) {
	if err := c.SendRaw(AppendCommand(nil, args...)); err != nil {
		return Value{}, err
	}
	return c.Read(timeout)
}

// Read reads one reply. It returns a net.Error with Timeout set if no reply arrives in time, and io.EOF if the server
// has closed the connection.
func (c *Conn) Read(timeout time.Duration) (Value, error) {
	if err := c.net.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return Value{}, err
	}
	return c.read(0)
}

// Ready reports whether part of a reply, or the end of the stream, arrives within wait.
func (c *Conn) Ready(wait time.Duration) bool {
	if err := c.net.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return true
	}
	_, err := c.in.Peek(1)
	var ne net.Error
	return !(errors.As(err, &ne) && ne.Timeout())
}

// AppendCommand appends a command to b, encoded as an array of bulk strings.
func AppendCommand(b []byte, args ...string) []byte {
	b = redcon.AppendArray(b, len(args))
	for _, arg := range args {
		b = redcon.AppendBulkString(b, arg)
	}
	return b
}

// Command encodes a command as an array of bulk strings.
func Command(args ...[]byte) []byte {
	b := redcon.AppendArray(nil, len(args))
	for _, arg := range args {
		b = redcon.AppendBulk(b, arg)
	}
	return b
}

func (c *Conn) read(depth int) (Value, error) {
	if depth > maxDepth {
		return Value{}, fmt.Errorf("%w: nested too deeply", reply.ErrProtocol)
	}
	head, err := reply.Read(c.in, c.maxBulk)
	if err != nil {
		return Value{}, err
	}
	if head.Len > maxElems {
		return Value{}, fmt.Errorf("%w: more than %d elements", reply.ErrProtocol, maxElems)
	}
	v := Value{Kind: head.Kind, Text: head.Bulk, Nil: head.Null() && head.Kind != Null}
	for range head.Len {
		e, err := c.read(depth + 1)
		if err != nil {
			return Value{}, err
		}
		v.Elems = append(v.Elems, e)
	}
	return v, nil
}

// Snapshot reads the reply to SYNC and returns the RDB file and its size. It calls onKeepAlive for each keepalive
// newline that precedes the file. timeout applies to each read.
func (c *Conn) Snapshot(timeout time.Duration, onKeepAlive func()) (file io.Reader, size int64, err error) {
	in := bufio.NewReader(timeoutReader{c, timeout})
	line, err := in.ReadSlice('\n')
	for ; err == nil && len(line) == 1; line, err = in.ReadSlice('\n') {
		onKeepAlive()
	}
	if err != nil {
		return nil, 0, err
	}
	if _, err := fmt.Sscanf(string(line), "$%d\r\n", &size); err != nil {
		return nil, 0, errors.New(strings.TrimPrefix(strings.TrimSpace(string(line[1:])), "ERR "))
	}
	return io.LimitReader(in, size), size, nil
}

// timeoutReader reads from a connection with a timeout for each read.
type timeoutReader struct {
	c       *Conn
	timeout time.Duration
}

func (r timeoutReader) Read(b []byte) (int, error) {
	if err := r.c.net.SetReadDeadline(time.Now().Add(r.timeout)); err != nil {
		return 0, err
	}
	return r.c.in.Read(b)
}
