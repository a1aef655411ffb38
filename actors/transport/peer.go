package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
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

// peer is the actor.Process that stands for the control actor at one address. It outlives its connections, because a
// PID caches its process. It has at most one writer goroutine, which owns the connection and ends with it.
type peer struct {
	transport *Transport
	addr      string
	pid       *actor.PID
	self      bool          // the address is this node's own, so pid resolves to the local actor
	wake      chan struct{} // tells the writer that the queue has grown; capacity 1

	// sending is held from the check of the limits until the message is queued, so that the limits hold and messages
	// arrive in sequence order. It is locked before mu.
	sending sync.Mutex

	mu         sync.Mutex
	down       bool
	disconnect context.CancelCauseFunc // ends the writer; nil if there is none
	queue      []*troupev1.Envelope
	// queued and queuedBytes count the messages in queue, and those that the writer has taken but not yet written.
	queued, queuedBytes int
	// After a failure, sends fail with lastErr until retryAt.
	backoff          time.Duration
	retryAt          time.Time
	lastErr          error
	unreachableSince time.Time // zero if the peer is reachable or the outage has been logged
	lastUsed         time.Time
	lastHeard        time.Time // when the last message from the peer was received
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
	p := &peer{
		transport: t, addr: addr, pid: actor.NewPID(addr, controlName), self: addr == t.addr,
		wake: make(chan struct{}, 1), lastUsed: time.Now(),
	}
	t.peers.known[addr] = p
	return p, nil
}

// evict removes the least recently used peer that has no writer and is not marked down. It reports whether it found
// one.
func (ps *peers) evict() bool {
	var oldest *peer
	for _, p := range ps.known {
		p.mu.Lock()
		idle := p.disconnect == nil && !p.down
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
	if p.disconnect != nil {
		p.disconnect(ErrDown) // The writer may be blocked on a peer that does not read.
	}
	p.mu.Unlock()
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

// LastHeard returns when the last message from an address was received. It returns the zero time if there has been none
// since this node first sent one there.
func (t *Transport) LastHeard(addr string) time.Time {
	p := t.peers.get(addr)
	if p == nil {
		return time.Time{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastHeard
}

// heard records that a message from the peer has arrived.
func (p *peer) heard() {
	p.resetBackoff()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastHeard = time.Now()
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

// send fills in the envelope's header and sends it to the peer's PID.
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
	if t.ctx.Err() != nil {
		return ErrStopped
	}
	p.sending.Lock()
	defer p.sending.Unlock()
	e.Sequence = t.sequence.Load() // The check needs the size of the field, but a dropped message takes no number.
	if err := p.checkSendable(e); err != nil {
		return err
	}
	e.Sequence = t.sequence.Add(1)
	t.system.Root.Send(p.pid, e)
	return nil
}

// checkSendable returns an error if e may not be sent to the peer now. A response is sent even if the peer is marked
// down.
func (p *peer) checkSendable(e *troupev1.Envelope) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastUsed = time.Now()
	switch {
	case p.down && !e.Reply:
		return ErrDown
	case p.lastUsed.Before(p.retryAt):
		return p.lastErr
	case p.self && p.transport.inbox.full(), p.queued >= MaxQueued, p.queuedBytes+e.Size() > MaxQueuedBytes:
		return ErrOverloaded
	}
	return nil
}

// connectionLost is the last action of a peer's writer. It drops the queue, fails the pending requests and starts the
// retry delay. The first message after that delay starts a new writer.
func (t *Transport) connectionLost(p *peer, err error) {
	if t.ctx.Err() != nil {
		return // Stop fails the pending requests with ErrStopped.
	}
	err = fmt.Errorf("%w: %v", ErrUnreachable, err)
	p.mu.Lock()
	t.dropped.Add(uint64(p.queued))
	p.disconnect, p.queue, p.queued, p.queuedBytes = nil, nil, 0, 0
	if p.backoff == 0 {
		p.unreachableSince = time.Now()
	}
	p.backoff = min(max(2*p.backoff, minBackoff), maxBackoff)
	p.retryAt, p.lastErr = time.Now().Add(p.backoff), err
	shouldLog := !p.unreachableSince.IsZero() && time.Since(p.unreachableSince) >= logUnreachableAfter && !p.down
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
