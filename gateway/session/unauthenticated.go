package session

import "github.com/troupedb/troupe/gateway/node/admission"

// Unauthenticated clients must not be able to use up maxclients and lock out legitimate ones. Such a client is
// disconnected after auth-timeout, or earlier if the node has reached maxclients.

const (
	// authGraceMillis is how long a new client has to authenticate before it can be evicted.
	authGraceMillis = 100
	// maxEvictionCandidates is how many clients are examined for one new connection, which bounds the cost of a flood.
	maxEvictionCandidates = 256
)

// unauthenticatedBefore reports whether the node requires authentication and the client has been unauthenticated since
// before cutoff, in Unix milliseconds.
func (i *ClientInfo) unauthenticatedBefore(l *admission.Limits, cutoff int64) bool {
	return !i.Authed && i.authStart < cutoff && !l.Users.NoAuthRequired()
}

// authExpired reports whether the client has exceeded auth-timeout. now is in Unix milliseconds.
func (i *ClientInfo) authExpired(l *admission.Limits, now int64) bool {
	return l.AuthSeconds > 0 && i.unauthenticatedBefore(l, now-int64(l.AuthSeconds)*1000)
}

// evictUnauthenticated disconnects one client that has not authenticated, and reports whether it found one. The caller
// holds c.mu.
func (c *Clients) evictUnauthenticated(l *admission.Limits, now int64) bool {
	examined := 0
	for id, s := range c.byID {
		if info := s.Info(); info.unauthenticatedBefore(l, now-authGraceMillis) {
			s.shared.killed.Store(true)
			delete(c.byID, id)
			s.Conn.Post(s.Conn.Close)
			return true
		}
		if examined++; examined == maxEvictionCandidates {
			break
		}
	}
	return false
}
