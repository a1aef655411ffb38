package client

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// Limits on a reply. The server is not trusted and may announce any length.
const (
	maxBulkBytes = 64 << 20 // the largest reply in the tests is a few MiB
	maxElems     = 4 << 20
	maxDepth     = 64 // deeper than any reply that Redis produces
)

// Conn is one client connection. It is not safe for concurrent use.
type Conn struct {
	net net.Conn
	in  *bufio.Reader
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
func NewConn(c net.Conn) *Conn { return &Conn{net: c, in: bufio.NewReader(c)} }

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
	raw := make([][]byte, len(args))
	for i, a := range args {
		raw[i] = []byte(a)
	}
	if err := c.Send(raw...); err != nil {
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

// Command encodes a command as an array of bulk strings.
func Command(args ...[]byte) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n", len(a))
		b.Write(a)
		b.WriteString("\r\n")
	}
	return b.Bytes()
}

func (c *Conn) read(depth int) (Value, error) {
	if depth > maxDepth {
		return Value{}, errors.New("reply nested too deeply")
	}
	line, err := c.readLine()
	if err != nil {
		return Value{}, err
	}
	if len(line) == 0 {
		return Value{}, errors.New("empty reply line")
	}
	v := Value{Kind: line[0]}
	switch v.Kind {
	case Simple, Error, Int, Double, Bool, BigNumber, Null:
		v.Text = line[1:]
		return v, nil
	case Bulk, Verbatim, BlobError:
		return c.readBlob(v, line[1:])
	case Array, Map, Set, Push, Attribute:
		return c.readAggregate(v, line[1:], depth)
	}
	return Value{}, fmt.Errorf("unknown reply type in %q", line)
}

func (c *Conn) readBlob(v Value, count []byte) (Value, error) {
	n, err := parseLength(count, maxBulkBytes)
	if err != nil || n < 0 {
		v.Nil = n < 0
		return v, err
	}
	buf := make([]byte, n+2)
	if _, err := io.ReadFull(c.in, buf); err != nil {
		return Value{}, err
	}
	if !bytes.HasSuffix(buf, []byte("\r\n")) {
		return Value{}, errors.New("bulk string does not end in CRLF")
	}
	v.Text = buf[:n]
	return v, nil
}

func (c *Conn) readAggregate(v Value, count []byte, depth int) (Value, error) {
	n, err := parseLength(count, maxElems)
	if err != nil || n < 0 {
		v.Nil = n < 0
		return v, err
	}
	switch v.Kind {
	case Map:
		n *= 2
	case Attribute:
		n = n*2 + 1
	}
	for range n {
		e, err := c.read(depth + 1)
		if err != nil {
			return Value{}, err
		}
		v.Elems = append(v.Elems, e)
	}
	return v, nil
}

// parseLength parses an announced length. -1 means nil, and anything lower or above limit is an error.
func parseLength(b []byte, limit int) (int, error) {
	n, err := strconv.Atoi(string(b))
	if err != nil || n < -1 || n > limit {
		return 0, fmt.Errorf("invalid length %q in reply", b)
	}
	return n, nil
}

func (c *Conn) readLine() ([]byte, error) {
	line, err := c.in.ReadBytes('\n')
	if err != nil {
		return nil, err
	}
	if len(line) < 2 || line[len(line)-2] != '\r' {
		return nil, fmt.Errorf("reply line %q does not end in CRLF", line)
	}
	return line[:len(line)-2], nil
}

// Snapshot reads the reply to SYNC and returns the RDB file and its size. It calls alive for each keepalive that
// precedes the file. timeout applies to each read.
func (c *Conn) Snapshot(timeout time.Duration, alive func()) (file io.Reader, size int64, err error) {
	in := bufio.NewReader(timeoutReader{c, timeout})
	line, err := in.ReadSlice('\n')
	for ; err == nil && len(line) == 1; line, err = in.ReadSlice('\n') {
		alive()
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

func (p timeoutReader) Read(b []byte) (int, error) {
	if err := p.c.net.SetReadDeadline(time.Now().Add(p.timeout)); err != nil {
		return 0, err
	}
	return p.c.in.Read(b)
}
