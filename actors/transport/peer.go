package transport

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Errors for a message that was not sent or a request that failed.
var (
	ErrDown        = errors.New("peer is marked down")
	ErrUnreachable = errors.New("peer is unreachable")
	ErrOverloaded  = errors.New("too many pending messages")
	ErrTooLarge    = errors.New("message is too large")
	ErrStopped     = errors.New("transport is stopped")
)

// peers holds the state of every destination address in use.
type peers struct {
	mu    sync.Mutex
	known map[string]*peer
}

// peer is the state of one destination address. Proto.Actor has at most one connection to it at a time, called an
// endpoint. Messages wait in the endpoint's mailbox, which is unbounded, so peer counts and limits them.
type peer struct {
	addr string
	pid  *actor.PID
	self bool // the address is this node's own

	// mu is held while a message is passed to Proto.Actor, so that messages arrive in sequence order.
	mu     sync.Mutex
	down   bool
	stream *outbound // the open or opening connection, or nil
	// queued and queuedBytes count the messages that Proto.Actor has accepted but not yet written.
	queued, queuedBytes int
	// After a failure, sends fail with lastErr until retryAt.
	backoff          time.Duration
	retryAt          time.Time
	lastErr          error
	unreachableSince time.Time // zero if the peer is reachable or the outage has been logged
	lastUsed         time.Time
}

// checkAddress returns an error unless addr is a valid host:port.
func checkAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if n, e := strconv.ParseUint(port, 10, 16); err != nil || e != nil || n == 0 || host == "" ||
		len(addr) > maxAddress {
		return fmt.Errorf("invalid address %.300q: want host:port", addr)
	}
	return nil
}

func (t *Transport) peer(addr string) (*peer, error) {
	t.peers.mu.Lock()
	defer t.peers.mu.Unlock()
	if p := t.peers.known[addr]; p != nil {
		return p, nil
	}
	if err := checkAddress(addr); err != nil {
		return nil, err
	}
	if len(t.peers.known) >= maxPeers && !t.peers.evict() {
		return nil, ErrOverloaded
	}
	p := &peer{addr: addr, pid: actor.NewPID(addr, controlName), self: addr == t.addr, lastUsed: time.Now()}
	t.peers.known[addr] = p
	return p, nil
}

// evict removes the least recently used peer that has no connection or queued messages and is not marked down. It
// reports whether it found one.
func (ps *peers) evict() bool {
	var oldest *peer
	for _, p := range ps.known {
		p.mu.Lock()
		idle := p.stream == nil && !p.down && p.queued == 0
		if idle && (oldest == nil || p.lastUsed.Before(oldest.lastUsed)) {
			oldest = p
		}
		p.mu.Unlock()
	}
	if oldest == nil {
		return false
	}
	delete(ps.known, oldest.addr)
	return true
}

// MarkDown marks the peer as unresponsive until MarkUp is called. New and pending requests to the peer fail, and
// messages to it are dropped. Requests from the peer still receive responses.
func (t *Transport) MarkDown(addr string) {
	p, err := t.peer(addr)
	if err != nil || p.self {
		return
	}
	p.mu.Lock()
	p.down = true
	stream := p.stream
	p.mu.Unlock()
	if stream != nil {
		stream.cancel() // The writer may be blocked on a peer that does not read.
	}
	t.requests.fail(p, ErrDown)
}

// MarkUp reverses MarkDown and allows an immediate connection attempt.
func (t *Transport) MarkUp(addr string) {
	if p, err := t.peer(addr); err == nil {
		p.mu.Lock()
		p.down = false
		p.mu.Unlock()
		p.resetBackoff()
	}
}

// resetBackoff ends the retry delay, because the peer has shown that it is alive.
func (p *peer) resetBackoff() {
	p.mu.Lock()
	p.backoff, p.retryAt = 0, time.Time{}
	p.mu.Unlock()
}

// Send sends a one-way message, which may be lost. It never blocks; a message that cannot be queued is dropped and
// counted. Messages to one address arrive in order. The caller must not modify payload afterwards.
func (t *Transport) Send(addr string, kind Kind, payload []byte) {
	p, err := t.peer(addr)
	if err == nil {
		_ = t.send(p, &troupev1.Envelope{Kind: uint32(kind), Payload: payload})
	} else {
		t.dropped.Add(1)
	}
}

// send fills in the envelope's header and passes it to Proto.Actor.
func (t *Transport) send(p *peer, e *troupev1.Envelope) (err error) {
	defer func() {
		if err != nil {
			t.dropped.Add(1)
		}
	}()
	if len(e.Payload) > MaxPayload {
		return ErrTooLarge
	}
	// Errors and cross-cluster messages carry no cluster ID, so that a node of another cluster accepts them (see
	// Transport.admit).
	if e.Error == "" && Kind(e.Kind)&AllowCrossCluster == 0 {
		e.ClusterId = t.config.ClusterID()
	}
	e.FromId, e.FromIncarnation = t.config.Self()
	e.FromAddress, e.Epoch = t.addr, t.config.Epoch()
	t.stopping.RLock()
	defer t.stopping.RUnlock()
	if t.stopped {
		return ErrStopped
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkSendable(e.Reply); err != nil {
		return err
	}
	e.Sequence = t.sequence.Add(1)
	if p.self {
		if t.inbox.full() {
			return ErrOverloaded
		}
	} else if err := p.reserve(e.Size()); err != nil {
		return err
	}
	t.system.Root.Send(p.pid, e)
	return nil
}

// checkSendable returns an error if nothing may be sent to the peer now. A response is sent even if the peer is marked
// down.
func (p *peer) checkSendable(reply bool) error {
	p.lastUsed = time.Now()
	if p.down && !reply {
		return ErrDown
	}
	if p.lastUsed.Before(p.retryAt) {
		return p.lastErr
	}
	return nil
}

func (p *peer) reserve(bytes int) error {
	if p.queued >= MaxQueued || p.queuedBytes+bytes > MaxQueuedBytes {
		return ErrOverloaded
	}
	p.queued++
	p.queuedBytes += bytes
	return nil
}

// release removes written messages from the queue accounting.
func (p *peer) release(messages, bytes int) {
	p.mu.Lock()
	p.queued = max(p.queued-messages, 0)
	if p.queuedBytes = max(p.queuedBytes-bytes, 0); p.queued == 0 {
		p.queuedBytes = 0
	}
	p.mu.Unlock()
}

// connectionLost cleans up after the peer's connection has ended. It first makes Proto.Actor discard the endpoint and
// its queue, so that the old endpoint's messages are not counted against the next one. That step is skipped after Stop,
// because an endpoint that is still starting would request a replacement from a supervisor that no longer exists.
func (t *Transport) connectionLost(p *peer, o *outbound, err error) {
	stopped := t.ctx.Err() != nil
	if !stopped {
		t.system.EventStream.Publish(&remote.EndpointTerminatedEvent{Address: p.addr})
	}
	err = fmt.Errorf("%w: %v", ErrUnreachable, err)
	p.mu.Lock()
	if p.stream == o {
		p.stream = nil
	}
	t.dropped.Add(uint64(p.queued))
	p.queued, p.queuedBytes = 0, 0
	if p.backoff == 0 {
		p.unreachableSince = time.Now()
	}
	p.backoff = min(max(2*p.backoff, minBackoff), maxBackoff)
	p.retryAt, p.lastErr = time.Now().Add(p.backoff), err
	shouldLog := !p.unreachableSince.IsZero() && time.Since(p.unreachableSince) >= logUnreachableAfter && !p.down &&
		!stopped
	if shouldLog {
		p.unreachableSince = time.Time{}
	}
	p.mu.Unlock()
	t.requests.fail(p, err)
	if shouldLog {
		t.config.Logger.Warn("node unreachable: it has stopped, or the network blocks its --actor-port",
			"address", p.addr)
	}
	t.config.Logger.Debug("control connection lost", "peer", p.addr, "error", err)
}
