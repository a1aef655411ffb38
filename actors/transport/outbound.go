package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// resolve is the actor system's resolver for the PIDs of other nodes. It declines after Stop, because a resolver cannot
// be removed.
func (t *Transport) resolve(pid *actor.PID) (actor.Process, bool) {
	if pid.Id != controlName || t.ctx.Err() != nil {
		return nil, false
	}
	p, err := t.peer(pid.Address)
	return p, err == nil
}

// SendUserMessage implements actor.Process. It queues an envelope, and starts a writer if the peer has none. It cannot
// return an error, so Transport.send enforces the limits of the queue. Any other message is a dead letter.
func (p *peer) SendUserMessage(pid *actor.PID, message any) {
	t := p.transport
	e, ok := message.(*troupev1.Envelope)
	if !ok || t.ctx.Err() != nil {
		t.system.DeadLetter.SendUserMessage(pid, message)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, e)
	p.queued++
	p.queuedBytes += e.Size()
	if p.disconnect == nil {
		ctx, cancel := context.WithCancelCause(t.ctx)
		p.disconnect = cancel
		t.running.Go(func() {
			cancel(p.connectAndWrite(ctx, cancel))
			t.connectionLost(p, context.Cause(ctx))
		})
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// SendSystemMessage implements actor.Process. The message is a dead letter, because a node may not watch, stop or
// supervise the actors of another node.
func (p *peer) SendSystemMessage(pid *actor.PID, message any) {
	p.transport.system.DeadLetter.SendSystemMessage(pid, message)
}

// Stop implements actor.Process. Like any other system message, the request is a dead letter.
func (p *peer) Stop(pid *actor.PID) { p.transport.system.DeadLetter.Stop(pid) }

// connectAndWrite opens a connection and writes the queue to it, until it fails or ctx is done. disconnect cancels ctx,
// which closes the connection.
func (p *peer) connectAndWrite(ctx context.Context, disconnect context.CancelCauseFunc) error {
	conn, err := p.transport.dial(ctx, p.addr)
	if err != nil {
		return err
	}
	p.resetBackoff()
	p.transport.running.Go(func() { disconnect(readKeepalives(conn)) })
	w := bufio.NewWriterSize(conn, bufferSize)
	ticker := time.NewTicker(keepaliveInterval)
	defer ticker.Stop()
	for err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-ticker.C:
			_, err = conn.Write([]byte{keepalive})
		case <-p.wake:
			err = p.writeQueue(w)
		}
	}
	return err
}

// dial returns an authenticated connection to addr, which is closed once ctx is done.
func (t *Transport) dial(ctx context.Context, addr string) (net.Conn, error) {
	setup, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := network.DialTimeout(setup, t.config.Network, addr, dialTimeout)
	if err != nil {
		return nil, err
	}
	t.closeWhenDone(ctx, conn)
	network.SetUserTimeout(conn, ackTimeout)
	if t.config.TLS != nil {
		host, _, _ := net.SplitHostPort(addr) // Transport.peer has checked the address.
		conn = tls.Client(conn, t.config.TLS.ToNode(host))
	}
	if err := t.config.Secret.Connect(setup, conn, nodeauth.Control, addr); err != nil {
		if nodeauth.IsRejection(err) {
			t.logRejection(addr, err)
		}
		return nil, err
	}
	return conn, nil
}

// writeQueue writes and flushes the queued envelopes. Each counts against the limits of the queue until w has taken it.
func (p *peer) writeQueue(w *bufio.Writer) error {
	p.mu.Lock()
	batch := p.queue
	p.queue = nil
	p.mu.Unlock()
	for i, e := range batch {
		if err := e.WriteFrame(w); err != nil {
			return err
		}
		batch[i] = nil
		p.mu.Lock()
		p.queued--
		p.queuedBytes -= e.Size()
		p.mu.Unlock()
	}
	return w.Flush()
}
