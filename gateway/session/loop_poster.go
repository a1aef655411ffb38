package session

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/reply"
)

// errConnClosed is the reply to a saga's local command after the connection has closed. No client reads it, but the
// saga needs a reply in order to finish.
const errConnClosed reply.Error = "ERR the connection is closed"

// loopPoster runs functions on the event loop of a session's connection. A panic in one of them closes the connection,
// because the session's state may be corrupt.
type loopPoster struct {
	conn   *eventloop.Conn
	server *Server
	closed atomic.Bool // the connection has closed

	mu            sync.Mutex
	queued        []func() // functions passed to postAlways
	invalidations invalidationQueue
}

// postIfOpen runs f on the event loop, unless the connection has closed by then. It may be called from any goroutine.
func (p *loopPoster) postIfOpen(f func()) { p.conn.Post(func() { p.runGuarded(f) }) }

// postAlways runs f on the event loop, or immediately if the connection has closed. f always runs, because a saga that
// holds locks may be waiting for it. postAlways may be called from any goroutine.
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

// close marks the connection as closed and runs the queued functions. Functions passed to postAlways afterwards run on
// the caller's goroutine.
func (p *loopPoster) close() {
	p.mu.Lock()
	p.closed.Store(true)
	p.mu.Unlock()
	p.runQueued()
}

func (p *loopPoster) runGuarded(f func()) {
	defer func() {
		if v := recover(); v != nil {
			p.server.Stats.RecordPanic(v)
			if !p.closed.Load() {
				p.conn.Close()
			}
		}
	}()
	f()
}
