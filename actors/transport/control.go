package transport

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

var (
	errMalformed    = errors.New("malformed")
	errWrongCluster = errors.New("wrong cluster")
	errUnknownKind  = errors.New("unknown message kind")
)

// handlers maps message kinds to their handlers.
type handlers struct {
	mu       sync.RWMutex
	messages map[Kind]func(From, []byte)
	requests map[Kind]requestHandler
}

// Handle registers the handler for one-way messages of the given kind. All such handlers run on one goroutine, so they
// must be fast and must not block. Each peer's messages arrive in the order in which they were sent. The handler may
// retain the payload.
func (t *Transport) Handle(kind Kind, handler func(from From, payload []byte)) {
	t.handlers.mu.Lock()
	defer t.handlers.mu.Unlock()
	if t.handlers.messages == nil {
		t.handlers.messages = map[Kind]func(From, []byte){}
	}
	t.handlers.messages[kind] = handler
}

// inbox counts the messages that are queued for the control actor. It implements actor.MailboxMiddleware.
type inbox struct{ waiting atomic.Int64 }

func (i *inbox) MailboxStarted()     {}
func (i *inbox) MessagePosted(any)   { i.waiting.Add(1) }
func (i *inbox) MessageReceived(any) { i.waiting.Add(-1) }
func (i *inbox) MailboxEmpty()       {}
func (i *inbox) full() bool          { return i.waiting.Load() >= MaxInbox }

// receive is the control actor's message handler.
func (t *Transport) receive(ctx actor.Context) {
	e, ok := ctx.Message().(*troupev1.Envelope)
	if !ok {
		return
	}
	from := From{e.FromId, e.FromIncarnation, e.FromAddress, e.ClusterId, e.Epoch}
	if err := t.admit(e); err != nil {
		t.refuse("message", fmt.Sprintf("%.*s at %.*s", maxName, from.ID, maxAddress, from.Address), err)
		return
	}
	if p := t.peers.get(from.Address); p != nil {
		p.heard()
	}
	switch {
	case e.Reply:
		t.requests.complete(e)
	case e.Correlation != 0:
		t.serve(from, e)
	default:
		t.handle(from, e)
	}
}

// admit returns an error if the message is malformed, from another cluster or a duplicate. A message without a cluster
// ID is accepted if it is a response, or if its kind has the AllowBeforeJoin or AllowCrossCluster flag.
func (t *Transport) admit(e *troupev1.Envelope) error {
	if e.FromId == "" || len(e.FromId) > maxName || len(e.ClusterId) > maxName || len(e.Payload) > MaxPayload ||
		len(e.Error) > maxErrorText || e.Reply && e.Correlation == 0 {
		return errMalformed
	}
	if err := checkAddress(e.FromAddress); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	if clusterID := t.config.ClusterID(); clusterID != "" && clusterID != e.ClusterId {
		exempt := e.ClusterId == "" && (e.Reply || Kind(e.Kind)&(AllowBeforeJoin|AllowCrossCluster) != 0)
		if !exempt {
			err := fmt.Errorf("%w: this node belongs to cluster %s, but node %s belongs to %q",
				errWrongCluster, clusterID, e.FromId, e.ClusterId)
			t.replyError(e, err)
			return err
		}
	}
	return t.replayFilter.admit(senderID{e.FromId, e.FromIncarnation}, e.Sequence)
}

// handle passes a one-way message to its handler.
func (t *Transport) handle(from From, e *troupev1.Envelope) {
	t.handlers.mu.RLock()
	handler := t.handlers.messages[Kind(e.Kind)]
	t.handlers.mu.RUnlock()
	if handler == nil {
		t.refuse("message", from.Address, fmt.Errorf("%w: %d", errUnknownKind, e.Kind))
		return
	}
	defer t.recoverHandler(e.Kind)
	handler(from, e.Payload)
}

// recoverHandler recovers from a panic in a handler, so that later messages are still handled. It must be deferred.
func (t *Transport) recoverHandler(kind uint32) {
	if r := recover(); r != nil {
		t.panics.Add(1)
		t.config.Logger.Error("control message handler panicked", "kind", kind, "panic", r, "stack",
			string(debug.Stack()))
	}
}

// get returns the peer for addr, or nil if the address has not been used.
func (ps *peers) get(addr string) *peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.known[addr]
}
