package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/network"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

var errTooManyConns = errors.New("too many connections")

// acceptLoop serves the connections that arrive at the control port, until the listener is closed.
func (t *Transport) acceptLoop() {
	for {
		socket, err := t.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // The process may have run out of file descriptors.
			if t.mayLog(&t.lastRefusalLog) {
				t.config.Logger.Warn("cannot accept control connection", "error", err)
			}
			time.Sleep(acceptBackoff)
		case t.connections.Load() >= maxConnections:
			t.refuse("connection", socket.RemoteAddr().String(), errTooManyConns)
			socket.Close()
		default:
			t.connections.Add(1)
			t.running.Go(func() {
				defer t.connections.Add(-1)
				t.serveConn(socket)
			})
		}
	}
}

// serveConn authenticates an incoming connection and then reads from it, until it fails or the transport stops.
func (t *Transport) serveConn(socket net.Conn) {
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	t.closeWhenDone(ctx, socket)
	network.SetUserTimeout(socket, ackTimeout)
	conn, from := socket, socket.RemoteAddr().String()
	if t.config.TLS != nil {
		conn = tls.Server(socket, t.config.TLS.FromNodes())
	}
	if err := t.auth.Accept(ctx, conn); err != nil {
		if !errors.Is(err, io.EOF) { // A client that disconnects without sending anything is just probing the port.
			t.refuse("connection", from, err)
		}
		return
	}
	t.running.Go(func() { sendKeepalives(conn, ctx.Done()) })
	if err := t.readEnvelopes(conn); errors.Is(err, troupev1.ErrBadFrame) {
		t.refuse("frame", from, err)
	}
}

// readEnvelopes passes the envelopes on conn to the control actor, until it reads an invalid frame or the connection
// ends. It drops envelopes while the actor's inbox is full.
func (t *Transport) readEnvelopes(conn net.Conn) error {
	r := bufio.NewReaderSize(silenceReader{conn}, bufferSize)
	for {
		e, err := troupev1.ReadEnvelope(r, maxFrame)
		switch {
		case err != nil:
			return err
		case e.Size() == 0: // a keepalive
		case t.inbox.full():
			t.dropped.Add(1)
		default:
			t.system.Root.Send(t.control, e)
		}
	}
}

// closeWhenDone closes socket once ctx is done, which interrupts its reads and writes. socket must not be a TLS
// connection, because closing one writes an alert and may block.
func (t *Transport) closeWhenDone(ctx context.Context, socket net.Conn) {
	t.running.Add(1)
	context.AfterFunc(ctx, func() {
		defer t.running.Done()
		socket.Close()
	})
}
