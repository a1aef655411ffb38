package session

import (
	"time"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// This file implements the gateway's side of pipeline flow control. Package peer describes the protocol.

// setFlowControl fills in a request's flow control fields (see package peer): the reply limits granted to it and, if
// other replies are pending, the pipeline burst that it belongs to.
func (f *inflight) setFlowControl(r *wire.Request, pending *pendingReply) {
	if r.Limits = pending.allowance; f.s.Replies.len() > 1 {
		r.Burst = wire.Burst{Client: f.s.ID, Number: f.burst}
	}
}

// Deferred implements peer.ReplyHandler.
func (f *inflight) Deferred(ticket uint64, request []byte) {
	f.s.poster.runGuarded(func() { f.deferRequest(ticket, request, wire.ParseRequest) })
}

// Deferred implements peer.ReplyHandler.
func (d *delegatedCall) Deferred(ticket uint64, request []byte) {
	d.s.w.coordinating-- // incremented again when the call is resent
	d.s.poster.runGuarded(func() { (*inflight)(d).deferRequest(ticket, request, wire.ParseCall) })
}

// deferRequest queues a request to be resent once the client has read the preceding replies.
func (f *inflight) deferRequest(
	ticket uint64, request []byte, parse func([]byte, *command.Table, *wire.Request) error,
) {
	var r wire.Request
	pending := f.s.Replies.find(ticket)
	if pending == nil || parse(append([]byte(nil), request...), f.s.Server.Table, &r) != nil {
		f.fail(ticket, errNodeUnreachable) // the peer did not echo the request intact
		return
	}
	// Time spent waiting for the client does not count toward routeTimeout.
	pending.deferred, pending.deadline = true, time.Time{}
	if f.retries != nil {
		f.retries.delay, f.retries.due = 0, time.Time{}
	}
	f.retry(ticket, keyCommand{r.Cmd, r.DB, r.Slot, r.Args, r.Client})
}

// backlogged reports whether a deferred request must keep waiting. inOrder means that all earlier replies have arrived
// or are in flight, so this request's reply will not have to wait for a deferred one.
func (r *Replies) backlogged(inOrder bool) bool {
	unsent := max(int(r.conn.Unsent()), len(r.conn.W.Buf)) + len(r.ready)
	return unsent >= eventloop.SoftOutputLimit || !inOrder && len(r.stash) >= maxEarlyBytes
}

// admitSagaReply reports whether the reply to a saga may be buffered, and closes the connection if not. A saga cannot
// be deferred once it has started, so this check is what bounds a pipeline of sagas. Their unread replies may total at
// most twice the reply limit.
func (f *inflight) admitSagaReply(size int) bool {
	before := f.sagaBytes
	if f.sagaBytes += size; before < eventloop.SoftOutputLimit {
		return true
	}
	s, r := f.s, &f.s.Replies
	buffered := max(int(s.Conn.Unsent()), len(s.Conn.W.Buf)) + len(r.ready) + len(r.stash)
	if s.Conn.Closing() || min(before, buffered) <= 2*s.Server.Env.Config.Load().ReplyLimit(engine.Normal) {
		return true
	}
	s.Server.Stats.OutputDisconnects.Add(1)
	s.Conn.Close()
	return false
}
