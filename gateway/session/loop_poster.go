package session

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/reply"
)

// errGone answers a local command of a saga whose connection has ended. Nobody reads it, but the saga
// needs a reply to end.
const errConnClosed reply.Error = "ERR the connection has ended"

// posts runs functions on the loop of a session's connection. A panic in one closes the connection, as
// the session's state may be wrong then.
type loopPoster struct {
	conn   *eventloop.Conn
	server *Server
	closed atomic.Bool // the connection has ended

	mu            sync.Mutex
	queued        []func() // of always
	invalidations invalidationQueue
}

// whileOpen makes the loop run f, unless the connection has ended by then. It may be
// called from any goroutine.
func (p *loopPoster) postIfOpen(f func()) { p.conn.Post(func() { p.runGuarded(f) }) }

// always makes the loop run f, or runs it at once if the connection has ended: a saga that holds locks
// may wait for it. It may be called from any goroutine.
func (p *loopPoster) postAlways(f func()) {
	p.mu.Lock()
	if p.closed.Load() {
		p.mu.Unlock()
		p.runGuarded(f)
		return
	}
	p.queued = append(p.queued, f)
	p.mu.Unlock()
	p.conn.Post(p.runQueued)
}

func (p *loopPoster) runQueued() {
	p.mu.Lock()
	list := p.queued
	p.queued = nil
	p.mu.Unlock()
	for _, f := range list {
		p.runGuarded(f)
	}
}

// end runs the functions that still wait. Later ones run on their caller's goroutine.
func (p *loopPoster) close() {
	p.mu.Lock()
	p.closed.Store(true)
	p.mu.Unlock()
	p.runQueued()
}

func (p *loopPoster) runGuarded(f func()) {
	defer func() {
		if v := recover(); v != nil {
			p.server.RecordPanic(v)
			if !p.closed.Load() {
				p.conn.Close()
			}
		}
	}()
	f()
}
