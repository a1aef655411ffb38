package transport

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// RemoteError is an error that a peer returned in response to a request.
type RemoteError struct{ Text string }

func (e *RemoteError) Error() string { return e.Text }

type requestHandler = func(ctx context.Context, from From, payload []byte) ([]byte, error)

// pendingRequests tracks the outgoing requests that await a response.
type pendingRequests struct {
	mu   sync.Mutex
	next uint64
	byID map[uint64]*pendingRequest
}

type pendingRequest struct {
	peer *peer
	done chan result // capacity 1
}

type result struct {
	payload []byte
	err     error
}

// Request sends a request and waits for the response. The peer may have executed the request even if Request fails,
// because the deadline may have passed or the response may have been lost. An error from the peer's handler is returned
// as a *RemoteError. ErrDown and ErrUnreachable are returned without waiting for the deadline.
func (t *Transport) Request(ctx context.Context, addr string, kind Kind, payload []byte) ([]byte, error) {
	p, err := t.peer(addr)
	if err != nil {
		return nil, err
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(defaultRequestTimeout)
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	timeout := min(max(time.Until(deadline), time.Millisecond), maxRequestTimeout)
	request := &pendingRequest{peer: p, done: make(chan result, 1)}
	id, err := t.requests.add(request)
	if err != nil {
		return nil, err
	}
	defer t.requests.remove(id)
	e := &troupev1.Envelope{Kind: uint32(kind), Correlation: id, Wait: uint32(timeout.Milliseconds()), Payload: payload}
	if err := t.send(p, e); err != nil {
		return nil, err
	}
	select {
	case r := <-request.done:
		return r.payload, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (r *pendingRequests) add(request *pendingRequest) (uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.byID) >= MaxPending {
		return 0, ErrOverloaded
	}
	r.next++
	r.byID[r.next] = request
	return r.next, nil
}

func (r *pendingRequests) remove(id uint64) {
	r.mu.Lock()
	delete(r.byID, id)
	r.mu.Unlock()
}

// complete delivers a response to its request. Late responses are ignored.
func (r *pendingRequests) complete(e *troupev1.Envelope) {
	r.mu.Lock()
	request := r.byID[e.Correlation]
	delete(r.byID, e.Correlation)
	r.mu.Unlock()
	if request == nil {
		return
	}
	if e.Error != "" {
		request.done <- result{err: &RemoteError{e.Error}}
	} else {
		request.done <- result{payload: e.Payload}
	}
}

// fail fails all pending requests to p, or to every peer if p is nil.
func (r *pendingRequests) fail(p *peer, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, request := range r.byID {
		if p == nil || request.peer == p {
			request.done <- result{err: err}
			delete(r.byID, id)
		}
	}
}

// HandleRequest registers the handler for requests of the given kind. Each request runs on its own goroutine, up to
// MaxRunning at a time. The handler must return when its context is done, which happens when the requester's deadline
// passes. The first 1 KiB of an error's text is sent to the requester.
func (t *Transport) HandleRequest(
	kind Kind, handler func(ctx context.Context, from From, payload []byte) ([]byte, error),
) {
	t.handlers.mu.Lock()
	defer t.handlers.mu.Unlock()
	if t.handlers.requests == nil {
		t.handlers.requests = map[Kind]requestHandler{}
	}
	t.handlers.requests[kind] = handler
}

// serve starts the handler for a request.
func (t *Transport) serve(from From, e *troupev1.Envelope) {
	t.handlers.mu.RLock()
	handler := t.handlers.requests[Kind(e.Kind)]
	t.handlers.mu.RUnlock()
	if handler == nil {
		err := fmt.Errorf("%w: %d", errUnknownKind, e.Kind)
		t.refuse("request", from.Address, err)
		t.replyError(e, err)
		return
	}
	select {
	case t.handlerSlots <- struct{}{}:
	default:
		t.dropped.Add(1)
		t.replyError(e, ErrOverloaded)
		return
	}
	t.running.Go(func() {
		defer func() { <-t.handlerSlots }()
		timeout := min(time.Duration(e.Wait)*time.Millisecond, maxRequestTimeout)
		ctx, cancel := context.WithTimeout(t.ctx, timeout)
		defer cancel()
		payload, err := t.run(ctx, handler, from, e)
		if err == nil && len(payload) > MaxPayload {
			err = ErrTooLarge
		}
		t.reply(e, payload, err)
	})
}

var errPanicked = errors.New("request handler panicked")

func (t *Transport) run(
	ctx context.Context, handler requestHandler, from From, e *troupev1.Envelope,
) (payload []byte, err error) {
	err = errPanicked // This value is returned only if the handler panics.
	defer t.recoverHandler(e.Kind)
	payload, err = handler(ctx, from, e.Payload)
	return payload, err
}

// replyError responds with err if e is a request. It is used when no handler will run.
func (t *Transport) replyError(e *troupev1.Envelope, err error) {
	if e.Correlation != 0 && !e.Reply {
		t.reply(e, nil, err)
	}
}

func (t *Transport) reply(e *troupev1.Envelope, payload []byte, err error) {
	p, peerErr := t.peer(e.FromAddress)
	if peerErr != nil {
		t.dropped.Add(1)
		return
	}
	response := &troupev1.Envelope{Kind: e.Kind, Correlation: e.Correlation, Reply: true, Payload: payload}
	if err != nil {
		response.Payload, response.Error = nil, errorText(err)
	}
	_ = t.send(p, response)
}

// errorText returns err's text, truncated and sanitized to fit in an envelope.
func errorText(err error) string {
	text := err.Error()
	if text == "" {
		text = "unspecified error"
	}
	return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "?")
}
