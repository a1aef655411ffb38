package target

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

const (
	// dialTimeout is ample for any network on which a load test makes sense.
	dialTimeout = 5 * time.Second
	// replyTimeout covers a FLUSHALL of tens of millions of keys.
	replyTimeout = 2 * time.Minute
	// maxControlReplyBytes limits a bulk string on the control connection. An INFO reply is only a few KiB.
	maxControlReplyBytes = 16 << 20
)

// Endpoint holds the address of a server and the credentials for it.
type Endpoint struct {
	Addr     string // host:port
	Username string // "" means the default user
	Password string // "" skips authentication
}

// ReplyError is an error reply from the server.
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// Dial connects and authenticates. Its errors include advice for the user.
func (e Endpoint) Dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{Timeout: dialTimeout}
	c, err := d.DialContext(ctx, "tcp", e.Addr)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s; start a server there, or select another with --host and --port or with --addrs (%w)", e.Addr, err)
	}
	if e.Password == "" {
		return c, nil
	}
	auth := []string{"AUTH", e.Password}
	if e.Username != "" {
		auth = []string{"AUTH", e.Username, e.Password}
	}
	if _, err := roundTrip(c, bufio.NewReader(c), auth); err != nil {
		c.Close()
		return nil, fmt.Errorf("authenticating to %s: %w; check the user name and password", e.Addr, err)
	}
	return c, nil
}

// controlConn is a connection for occasional commands outside the load, sent one at a time.
type controlConn struct {
	conn net.Conn
	r    *bufio.Reader
}

func (e Endpoint) control(ctx context.Context) (*controlConn, error) {
	c, err := e.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &controlConn{conn: c, r: bufio.NewReader(c)}, nil
}

// do sends one command and returns the text of a status, integer or bulk reply.
func (c *controlConn) do(args ...string) (string, error) {
	return roundTrip(c.conn, c.r, args)
}

// doNested sends one command and returns its complete reply: a string for a status, integer or bulk string, nil for a
// null, and []any for an array.
func (c *controlConn) doNested(args ...string) (any, error) {
	if err := send(c.conn, args); err != nil {
		return nil, err
	}
	v, err := readValue(c.r, 0)
	return v, finishRequest(c.conn, args, err)
}

func roundTrip(c net.Conn, r *bufio.Reader, args []string) (string, error) {
	if err := send(c, args); err != nil {
		return "", err
	}
	text, err := readReply(r)
	return text, finishRequest(c, args, err)
}

func send(c net.Conn, args []string) error {
	if err := c.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
		return fmt.Errorf("setting the deadline for %s: %w", args[0], err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, w := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := io.WriteString(c, b.String()); err != nil {
		return fmt.Errorf("sending %s: %w", args[0], err)
	}
	return nil
}

// finishRequest wraps a read error and clears the deadline that send set. A ReplyError leaves the connection usable.
func finishRequest(c net.Conn, args []string, err error) error {
	var refused ReplyError
	if err != nil && !errors.As(err, &refused) {
		return fmt.Errorf("reading the reply to %s: %w", args[0], err)
	}
	return errors.Join(err, c.SetDeadline(time.Time{}))
}

func readReply(r *bufio.Reader) (string, error) {
	v, err := readValue(r, maxReplyDepth)
	if err != nil {
		return "", err
	}
	text, ok := v.(string)
	if !ok {
		return "", errors.New("expected a string reply, got null")
	}
	return text, nil
}

const (
	// maxReplyDepth is deeper than any reply that this package requests.
	maxReplyDepth = 8
	// maxReplyElements limits the length of an array. The longest expected one has an element per slot.
	maxReplyElements = 1 << 15
)

func readValue(r *bufio.Reader, depth int) (any, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return nil, err
	}
	line = strings.TrimRight(line, "\r\n")
	if line == "" {
		return nil, errors.New("an empty line is not a RESP reply")
	}
	switch line[0] {
	case '+', ':':
		return line[1:], nil
	case '-':
		return nil, ReplyError(line[1:])
	case '$':
		return readBulk(r, line)
	case '*':
		if depth < maxReplyDepth {
			return readArray(r, line, depth)
		}
	}
	return nil, fmt.Errorf("%.40q is not a RESP reply: is this a Redis server?", line)
}

func readBulk(r *bufio.Reader, line string) (any, error) {
	if line == "$-1" {
		return nil, nil
	}
	n, err := strconv.Atoi(line[1:])
	if err != nil || n < 0 || n > maxControlReplyBytes {
		return nil, fmt.Errorf("invalid bulk length %q", line)
	}
	b := make([]byte, n+2)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return string(b[:n]), nil
}

func readArray(r *bufio.Reader, line string, depth int) (any, error) {
	if line == "*-1" {
		return nil, nil
	}
	n, err := strconv.Atoi(line[1:])
	if err != nil || n < 0 || n > maxReplyElements {
		return nil, fmt.Errorf("invalid array length %q", line)
	}
	all := make([]any, n)
	for i := range all {
		if all[i], err = readValue(r, depth+1); err != nil {
			return nil, err
		}
	}
	return all, nil
}
