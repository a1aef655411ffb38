package upstream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/certs"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// answerWait is how long a source has to take a connection, or to answer a command.
const replyTimeout = 10 * time.Second

// ParseURL reads redis://[[user]:password@]host[:port], or rediss://… for TLS. The result has a port.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" || u.RawQuery != "" {
		return nil, errors.New("a source is written redis://[[user]:password@]host[:port], or rediss://… for TLS")
	}
	if u.Path != "" && u.Path != "/" && u.Path != "/0" {
		return nil, errors.New("all databases of a source are imported: leave the number out")
	}
	port := cmp.Or(u.Port(), "6379")
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, errors.New("a port is a number up to 65535")
	}
	u.Host, u.Path = net.JoinHostPort(u.Hostname(), port), ""
	return u, nil
}

// origin is the way to the servers of a source.
type dialer struct {
	srv  *session.Server
	url  *url.URL
	auth []string // the command, nil: none is needed
}

func newDialer(srv *session.Server, u *url.URL) *dialer {
	l := srv.Limits.Load()
	user, password := l.MasterUser, l.MasterAuth
	if given, ok := u.User.Password(); ok {
		user, password = u.User.Username(), given
	} else if u.User != nil { // as redis-cli reads it
		user, password = "", u.User.Username()
	}
	o := &dialer{srv: srv, url: u}
	if user != "" {
		o.auth = []string{"AUTH", user, password}
	} else if password != "" {
		o.auth = []string{"AUTH", password}
	}
	return o
}

// server is a connection to a server of the source.
type sourceConn struct {
	addr          string
	socket        net.Conn
	in            *bufio.Reader
	timeout       time.Duration // of each read
	stopAutoClose func() bool
}

// dial connects to a server. The connection ends with ctx at the latest.
func (o *dialer) dial(ctx context.Context, addr string) (*sourceConn, error) {
	plain := &net.Dialer{Timeout: replyTimeout}
	dial := plain.DialContext
	if o.url.Scheme == "rediss" || o.srv.Config.Value("tls-replication") == "yes" {
		config, err := certs.ClientConfig(o.srv.Config.Value)
		if err != nil {
			return nil, err
		}
		dial = (&tls.Dialer{NetDialer: plain, Config: config}).DialContext
	}
	socket, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	s := &sourceConn{addr: addr, socket: socket, timeout: replyTimeout, stopAutoClose: context.AfterFunc(ctx, func() { socket.Close() })}
	s.in = bufio.NewReader(s)
	hello := []string{"PING"}
	if o.auth != nil {
		hello = o.auth
	}
	if _, err := s.do(hello...); err != nil {
		if s.close(); strings.Contains(err.Error(), "NOAUTH") {
			err = fmt.Errorf("%s wants a password: write redis://:PASSWORD@%s, or set masterauth", addr, o.url.Host)
		}
		return nil, err
	}
	return s, nil
}

func (s *sourceConn) close() {
	s.stopAutoClose()
	s.socket.Close()
}

// Read implements io.Reader, for in. The end of the connection is an error like any other.
func (s *sourceConn) Read(b []byte) (int, error) {
	_ = s.socket.SetReadDeadline(time.Now().Add(s.timeout)) // if it fails, so does Read
	n, err := s.socket.Read(b)
	if err != nil {
		err = connError{s.addr, err}
	}
	return n, err
}

// broken is an error of a connection.
type connError struct {
	addr  string
	cause error
}

func (b connError) Error() string {
	return fmt.Sprintf("the link to %s has broken (%v)", b.addr, b.cause)
}

func (s *sourceConn) send(args ...string) error {
	var w reply.Writer
	w.Array(len(args))
	for _, word := range args {
		w.BulkString(word)
	}
	if _, err := s.socket.Write(w.Buf); err != nil {
		return connError{s.addr, err}
	}
	return nil
}

// do sends a command and returns the last text of its reply. An error reply is wrapped as a reply.Error.
func (s *sourceConn) do(args ...string) (text string, err error) {
	if err = s.send(args...); err == nil {
		err = readReply(s.in, &text)
	}
	if err != nil && !errors.As(err, &connError{}) {
		err = fmt.Errorf("%s answers %s with: %w", s.addr, args[0], err)
	}
	return text, err
}

func isErrorReply(err error) bool { return errors.As(err, new(reply.Error)) }

// maxReplyText is how many bytes a text may have that is kept of a reply.
const maxReplyText = 16 << 20

var errReply = errors.New("something that is no reply of a Redis")

// readLine returns the next line that is not empty, valid until the next read. A master sends empty ones while it is busy.
func readLine(in *bufio.Reader) (line []byte, err error) {
	for len(line) == 0 && err == nil {
		line, err = in.ReadSlice('\n')
		line = bytes.TrimRight(line, "\r\n")
	}
	return line, err
}

// readReply reads a reply in RESP2, and returns the first error in it as a reply.Error. last, if not nil, gets its last text.
func readReply(in *bufio.Reader, last *string) (first error) {
	for left := int64(1); left > 0; left-- {
		line, err := readLine(in)
		if err != nil {
			return err
		}
		switch n, counts := num.ParseInt(line[1:]); {
		case line[0] == '-':
			first = cmp.Or[error](first, reply.Error(line[1:]))
		case line[0] == '+' || line[0] == ':':
			if last != nil {
				*last = string(line[1:])
			}
		case !counts || line[0] != '*' && line[0] != '$' || last != nil && n > maxReplyText:
			return errReply
		case n < 0:
		case line[0] == '*':
			left += n
		case last == nil:
			_, err = in.Discard(int(n) + 2)
		default:
			text := make([]byte, n+2)
			_, err = io.ReadFull(in, text)
			*last = string(text[:n])
		}
		if err != nil {
			return err
		}
	}
	return first
}
