package eventloop

import (
	"sync"
	"sync/atomic"
)

// Poster runs functions on the event loop of a session's connection. A panic in one of them closes the connection,
// because the session's state may be corrupt.
type Poster struct {
	conn   *Conn
	panics PanicRecorder
	closed atomic.Bool // the connection has closed

	mu     sync.Mutex
	queued []func() // functions passed to PostAlways
}

// PanicRecorder logs and counts the panics that a Poster recovers from.
type PanicRecorder interface{ RecordPanic(value any) }

// Init prepares a zero Poster for use with conn.
func (p *Poster) Init(conn *Conn, panics PanicRecorder) { p.conn, p.panics = conn, panics }

// Closed reports whether Close has been called. It may be called from any goroutine.
func (p *Poster) Closed() bool { return p.closed.Load() }

// PostIfOpen runs f on the event loop, unless the connection has closed by then. It may be called from any goroutine.
func (p *Poster) PostIfOpen(f func()) { p.conn.Post(func() { p.RunGuarded(f) }) }

// PostAlways runs f on the event loop, or immediately if the connection has closed. f always runs, because a saga that
// holds locks may be waiting for it. PostAlways may be called from any goroutine.
func (p *Poster) PostAlways(f func()) {
	p.mu.Lock()
	if p.closed.Load() {
		p.mu.Unlock()
		p.RunGuarded(f)
		return
	}
	p.queued = append(p.queued, f)
	p.mu.Unlock()
	p.conn.Post(p.runQueued)
}

func (p *Poster) runQueued() {
	p.mu.Lock()
	list := p.queued
	p.queued = nil
	p.mu.Unlock()
	for _, f := range list {
		p.RunGuarded(f)
	}
}

// Close marks the connection as closed and runs the queued functions. Functions passed to PostAlways afterwards run on
// the caller's goroutine.
func (p *Poster) Close() {
	p.mu.Lock()
	p.closed.Store(true)
	p.mu.Unlock()
	p.runQueued()
}

// RunGuarded runs f on the calling goroutine, with the same protection against panics as posted functions.
func (p *Poster) RunGuarded(f func()) {
	defer func() {
		if v := recover(); v != nil {
			p.panics.RecordPanic(v)
			if !p.closed.Load() {
				p.conn.Close()
			}
		}
	}()
	f()
}
