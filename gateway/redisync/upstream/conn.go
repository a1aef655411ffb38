package upstream

import (
	"bufio"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// replyTimeout is how long a source has to accept a connection or reply to a command.
const replyTimeout = 10 * time.Second

var errUnencodedCredentials = errors.New("special characters in the URL's user name and password must be " +
	"percent-encoded, such as %40 for @, %2F for /, %23 for #, %3F for ? and %25 for %; or leave them out of the URL " +
	"and set masteruser and masterauth")

// ParseURL parses redis://[[user]:password@]host[:port], or rediss://… for TLS. The result always has a port. Errors
// never quote the text, because it may contain a password.
func ParseURL(text string) (*url.URL, error) {
	// Check the credentials first, because url.Parse would take a part of an unencoded password for the host.
	_, rest, _ := strings.Cut(text, "://")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		if _, err := url.Parse("//" + rest[:at] + "@host"); err != nil || strings.ContainsAny(rest[:at], "/?#") {
			return nil, errUnencodedCredentials
		}
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" ||
		strings.ContainsAny(rest, "?#") {
		return nil,
			errors.New("the source must have the form redis://[[user]:password@]host[:port], or rediss://… for TLS")
	}
	if u.Path != "" && u.Path != "/" && u.Path != "/0" {
		return nil, errors.New("all databases of a source are imported; omit the database number")
	}
	port := cmp.Or(u.Port(), "6379")
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, errors.New("the port must be a number up to 65535")
	}
	u.Host, u.Path = net.JoinHostPort(u.Hostname(), port), ""
	return u, nil
}

// dialer connects to the servers of a source.
type dialer struct {
	network  network.Network
	settings *config.Store
	srv      *session.Server
	url      *url.URL

	known       atomic.Pointer[clusterLayout] // the most recently read layout of a Redis Cluster, or nil
	discoveries atomic.Uint64                 // the number of calls to discover
}

func newDialer(n network.Network, srv *session.Server, settings *config.Store, u *url.URL) *dialer {
	return &dialer{network: n, srv: srv, settings: settings, url: u}
}

// greeting returns the first command of a connection, which is AUTH if there are credentials. It reads masteruser and
// masterauth each time, because they may be rotated during an import.
func (d *dialer) greeting() []string {
	u, limits := d.url, d.srv.Admission.Limits()
	user, password := limits.MasterUser, limits.MasterAuth
	if urlPassword, ok := u.User.Password(); ok {
		user, password = u.User.Username(), urlPassword
	} else if u.User != nil { // userinfo without a colon is the password, as in redis-cli
		user, password = "", u.User.Username()
	}
	switch {
	case user != "":
		return []string{"AUTH", user, password}
	case password != "":
		return []string{"AUTH", password}
	}
	return []string{"PING"}
}

// sourceConn is a connection to one server of the source.
type sourceConn struct {
	addr          string
	socket        net.Conn
	in            *bufio.Reader
	timeout       time.Duration // for each read
	stopAutoClose func() bool
}

// connect opens a connection to a server, with TLS if the source requires it.
func (d *dialer) connect(ctx context.Context, addr string) (net.Conn, error) {
	if d.url.Scheme != "rediss" && d.settings.Value("tls-replication") != "yes" {
		return network.DialTimeout(ctx, d.network, addr, replyTimeout)
	}
	tlsConfig, err := d.settings.TLS().ToServer()
	if err != nil {
		return nil, err
	}
	conn, err := network.DialTLS(ctx, d.network, addr, tlsConfig, replyTimeout)
	if mismatch, ok := errors.AsType[x509.HostnameError](err); ok {
		for _, name := range d.otherNames(addr) {
			if mismatch.Certificate.VerifyHostname(name) == nil {
				tlsConfig.ServerName = name
				return network.DialTLS(ctx, d.network, addr, tlsConfig, replyTimeout)
			}
		}
	}
	return conn, err
}

// otherNames returns the names for which a server's certificate may be valid instead of the host in addr. Redis lists
// its nodes and replicas by IP address by default, while certificates often cover only the host name that a node
// announces, or the one that the operator gave for the whole source.
func (d *dialer) otherNames(addr string) []string {
	names := []string{d.url.Hostname()}
	if known := d.known.Load(); known != nil {
		for _, n := range known.nodes {
			if n.addr == addr && n.hostname != "" {
				names = append(names, n.hostname)
			}
		}
	}
	return names
}

// dial connects to a server and authenticates. The connection is closed when ctx is done.
func (d *dialer) dial(ctx context.Context, addr string) (*sourceConn, error) {
	socket, err := d.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	s := &sourceConn{addr: addr, socket: socket, timeout: replyTimeout,
		stopAutoClose: context.AfterFunc(ctx, func() { socket.Close() })}
	s.in = bufio.NewReader(s)
	if _, err := s.do(d.greeting()...); err != nil {
		s.close()
		if strings.Contains(err.Error(), "NOAUTH") {
			err = fmt.Errorf("%s requires a password; use redis://:PASSWORD@%s, or set masterauth", addr, d.url.Host)
		}
		return nil, err
	}
	return s, nil
}

func (s *sourceConn) close() {
	s.stopAutoClose()
	s.socket.Close()
}

// Read implements io.Reader for s.in. It returns every failure, including EOF, as a connError.
func (s *sourceConn) Read(b []byte) (int, error) {
	_ = s.socket.SetReadDeadline(time.Now().Add(s.timeout)) // if this fails, so does the read
	n, err := s.socket.Read(b)
	if err != nil {
		err = connError{s.addr, err}
	}
	return n, err
}

// connError is a failure of the connection itself.
type connError struct {
	addr  string
	cause error
}

func (e connError) Error() string {
	return fmt.Sprintf("the link to %s was lost (%v)", e.addr, e.cause)
}

func (s *sourceConn) send(args ...string) error {
	var w reply.Writer
	w.Array(len(args))
	for _, arg := range args {
		w.BulkString(arg)
	}
	if _, err := s.socket.Write(w.Buf); err != nil {
		return connError{s.addr, err}
	}
	return nil
}

// do sends a command and returns the last string in its reply. An error reply is returned as a wrapped reply.Error.
func (s *sourceConn) do(args ...string) (text string, err error) {
	if err = s.send(args...); err == nil {
		text, err = s.receive()
	}
	if err != nil && !errors.As(err, &connError{}) {
		err = fmt.Errorf("%s replied to %s with: %w", s.addr, args[0], err)
	}
	return text, err
}

// query is like do, but returns the whole reply. No other reply may be outstanding.
func (s *sourceConn) query(args ...string) (client.Value, error) {
	v, err := client.NewConn(s.socket).Do(s.timeout, args...)
	switch {
	case err != nil:
		return v, connError{s.addr, err}
	case v.Kind == client.Error:
		return v, fmt.Errorf("%s replied to %s with: %w", s.addr, args[0], reply.Error(v.Text))
	}
	return v, nil
}

func isErrorReply(err error) bool { return errors.As(err, new(reply.Error)) }

// maxReplyText is the maximum size in bytes of a string in a reply.
const maxReplyText = 16 << 20

// skipKeepalives waits for the next reply, and discards the empty lines that a busy master sends before it.
func (s *sourceConn) skipKeepalives() error {
	for {
		b, err := s.in.ReadByte()
		if err != nil {
			return err
		}
		if b != '\r' && b != '\n' {
			return s.in.UnreadByte()
		}
	}
}

// receive reads one reply, which may be nested. It returns the reply's last string, and its first error element as a
// reply.Error.
func (s *sourceConn) receive() (lastString string, firstErr error) {
	if err := s.skipKeepalives(); err != nil {
		return "", err
	}
	for pending := 1; pending > 0; pending-- {
		switch v, err := reply.Read(s.in, maxReplyText); {
		case err != nil:
			return "", err
		case v.IsError():
			firstErr = cmp.Or[error](firstErr, reply.Error(v.Bulk))
		case v.Bulk != nil:
			lastString = string(v.Bulk)
		case v.Len > 0:
			pending += v.Len
		}
	}
	return lastString, firstErr
}
