package nodeauth

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// Timeout is how long a client may take to authenticate, including the TLS handshake.
	Timeout = 5 * time.Second
	// Each port may use 1/fileLimitShare of the process's file descriptors for unauthenticated connections, but at
	// least minPending and at most maxPending.
	fileLimitShare, minPending, maxPending = 48, 8, 128
)

// MaxPending returns how many unauthenticated connections one port keeps open. The result never changes.
var MaxPending = sync.OnceValue(func() int {
	return int(min(max(fileLimit()/fileLimitShare, minPending), maxPending))
})

var (
	errTimeout = errors.New("timeout before authentication")
	errEvicted = errors.New("too many unauthenticated connections")
)

// Server authenticates the connections that arrive at one port. It is safe for concurrent use.
type Server struct {
	Secret  Secret
	Purpose Purpose
	// IsRecipient reports whether the recipient that a client passed to Connect is this node.
	IsRecipient func(recipient string) bool

	mu      sync.Mutex
	pending list.List // holds a context.CancelCauseFunc per unauthenticated connection, oldest first
}

// Accept runs the server's side of the handshake, after the TLS handshake if conn is a *tls.Conn. It reads nothing
// beyond the handshake, and closes conn on failure. The error is io.EOF if the client hung up between two messages, or
// only made a FileCheck.
//
// If MaxPending connections are already unauthenticated, Accept closes the oldest rather than the new one. Otherwise
// anyone could lock out legitimate nodes by holding idle connections.
func (s *Server) Accept(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, errTimeout)
	defer cancel()
	ctx, evict := context.WithCancelCause(ctx)
	defer evict(nil)

	s.mu.Lock()
	if s.pending.Len() >= MaxPending() {
		s.pending.Remove(s.pending.Front()).(context.CancelCauseFunc)(errEvicted)
	}
	entry := s.pending.PushBack(evict)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pending.Remove(entry) // This does nothing if the entry was evicted.
	}()
	return s.Secret.accept(ctx, conn, s.Purpose, s.IsRecipient)
}
