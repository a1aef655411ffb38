package main

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// replyTimeout is how long a command outside the measured load may take.
const replyTimeout = 30 * time.Second

// conn is a connection for commands outside the measured load.
type conn struct {
	socket     net.Conn
	client     *client.Conn
	stopCloser func() bool
}

// dial returns a connection that closes when ctx ends, so that no command delays the end of a run.
func dial(ctx context.Context, e target.Endpoint) (*conn, error) {
	socket, err := e.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &conn{socket, client.NewConn(socket), context.AfterFunc(ctx, func() { socket.Close() })}, nil
}

func (c *conn) close() {
	c.stopCloser()
	c.socket.Close()
}

// errorReply is an error reply to a command. The connection remains usable.
type errorReply struct{ command, text string }

func (e errorReply) Error() string { return fmt.Sprintf("%s: the node replied %q", e.command, e.text) }

// pipeline sends encoded commands, and reads their n replies. It fails at the first error reply.
func (c *conn) pipeline(commands []byte, n int) error {
	if err := c.client.SendRaw(commands); err != nil {
		return err
	}
	for range n {
		v, err := c.client.Read(replyTimeout)
		if err != nil {
			return err
		}
		if v.Kind == client.Error {
			return fmt.Errorf("the node replied %q to a pipelined command", v.Text)
		}
	}
	return nil
}

// expect sends one command, and returns an error unless its reply has the given text.
func (c *conn) expect(want string, args ...string) error {
	v, err := c.do(args...)
	if err == nil && string(v.Text) != want {
		err = fmt.Errorf("%q returned %.60s, want %.60q", args, v.Format(), want)
	}
	return err
}

// doOnce sends one command on a new connection, and returns the text of its reply.
func doOnce(ctx context.Context, e target.Endpoint, args ...string) (string, error) {
	c, err := dial(ctx, e)
	if err != nil {
		return "", err
	}
	defer c.close()
	v, err := c.do(args...)
	return string(v.Text), err
}

// do sends one command and returns its reply, or an errorReply.
func (c *conn) do(args ...string) (client.Value, error) {
	v, err := c.client.Do(replyTimeout, args...)
	switch {
	case err != nil:
		return v, fmt.Errorf("%s: %w", args[0], err)
	case v.Kind == client.Error:
		return v, errorReply{args[0], string(v.Text)}
	}
	return v, nil
}
