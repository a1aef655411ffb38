package target

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// dialTimeout is ample for any network on which a load test makes sense.
	dialTimeout = 5 * time.Second
	// replyTimeout is long enough for a FLUSHALL of tens of millions of keys.
	replyTimeout = 2 * time.Minute
)

// Endpoint holds the address of a server and the credentials for it.
type Endpoint struct {
	Addr     string      // host:port
	Username string      // "" means the default user
	Password string      // "" skips authentication
	TLS      *tls.Config // nil connects without TLS
}

// Dial connects and authenticates. Its errors include advice for the user.
func (e Endpoint) Dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{Timeout: dialTimeout}
	dial := d.DialContext
	if e.TLS != nil {
		dial = (&tls.Dialer{NetDialer: &d, Config: e.TLS}).DialContext
	}
	c, err := dial(ctx, "tcp", e.Addr)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s; start a server there, or select another with --host and --port "+
			"or with --addrs (%w)", e.Addr, err)
	}
	if e.Password == "" {
		return c, nil
	}
	auth := []string{"AUTH", e.Password}
	if e.Username != "" {
		auth = []string{"AUTH", e.Username, e.Password}
	}
	_, err = controlConn{client.NewConn(c)}.do(auth...)
	if err = errors.Join(err, c.SetDeadline(time.Time{})); err != nil {
		c.Close()
		return nil, fmt.Errorf("authenticating to %s: %w; check the user name and password", e.Addr, err)
	}
	return c, nil
}

// controlConn is a connection for administrative commands such as INFO. It carries no load and sends one command at a
// time.
type controlConn struct{ conn *client.Conn }

func (e Endpoint) control(ctx context.Context) (*controlConn, error) {
	c, err := e.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &controlConn{client.NewConn(c)}, nil
}

// do sends one command and returns the text of a status, integer or bulk reply.
func (c controlConn) do(args ...string) (string, error) {
	v, err := c.doValue(args...)
	if err == nil && (v.Nil || v.IsAggregate()) {
		err = fmt.Errorf("expected a string in reply to %s, got %.60s", args[0], v.Format())
	}
	return string(v.Text), err
}

// doValue sends one command and returns its reply, which may be of any type. An error reply is returned as a
// reply.Error and leaves the connection usable.
func (c controlConn) doValue(args ...string) (client.Value, error) {
	v, err := c.conn.Do(replyTimeout, args...)
	switch {
	case errors.Is(err, reply.ErrProtocol):
		return client.Value{}, fmt.Errorf("%s: %w; is this a Redis server?", args[0], err)
	case err != nil:
		return client.Value{}, fmt.Errorf("%s: %w", args[0], err)
	case v.Kind == client.Error:
		return client.Value{}, reply.Error(v.Text)
	}
	return v, nil
}

func isErrorReply(err error) bool { return errors.As(err, new(reply.Error)) }
