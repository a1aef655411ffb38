package router

import (
	"time"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/replies"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// This file implements the gateway's side of pipeline flow control. The protocol is described in peer/burst.go.

// setFlowControl fills in a request's flow control fields (see package peer): the reply limits granted to it and, if
// other replies are pending, the pipeline burst that it belongs to.
func (rt *Router) setFlowControl(r *wire.Request, pending *replies.Pending) {
	if r.Limits = pending.Limits; rt.replies.Len() > 1 {
		r.Burst = wire.Burst{Client: rt.client.ClientID(), Number: rt.burst}
	}
}

// Deferred implements peer.ReplyHandler.
func (c *forwardedCommand) Deferred(ticket uint64, request []byte) {
	rt := (*Router)(c)
	rt.poster.RunGuarded(func() { rt.deferRequest(ticket, request, wire.ParseRequest) })
}

// Deferred implements peer.ReplyHandler.
func (d *delegatedCall) Deferred(ticket uint64, request []byte) {
	d.loop.coordinating-- // incremented again when the call is resent
	d.poster.RunGuarded(func() { (*Router)(d).deferRequest(ticket, request, wire.ParseCall) })
}

// deferRequest queues a request to be resent once the client has read the preceding replies.
func (rt *Router) deferRequest(
	ticket uint64, request []byte, parse func([]byte, *command.Table, *wire.Request) error,
) {
	var r wire.Request
	pending := rt.replies.Find(ticket)
	if pending == nil || parse(append([]byte(nil), request...), rt.env.Table, &r) != nil {
		rt.fail(ticket, errNodeUnreachable) // the peer did not echo the request intact
		return
	}
	// Time spent waiting for the client does not count toward routeTimeout.
	pending.Deferred, pending.Deadline = true, time.Time{}
	if rt.retries != nil {
		rt.retries.delay, rt.retries.due = 0, time.Time{}
	}
	rt.retry(ticket, keyCommand{r.Cmd, r.DB, r.Slot, r.Args, r.Client})
}

// admitSagaReply reports whether the reply to a saga may be buffered, and closes the connection if not. A saga cannot
// be deferred once it has started, so this check is what bounds a pipeline of sagas. Their unread replies may total at
// most twice the reply limit.
func (rt *Router) admitSagaReply(size int) bool {
	before := rt.sagaBytes
	if rt.sagaBytes += size; before < eventloop.SoftOutputLimit {
		return true
	}
	buffered := rt.replies.Buffered()
	if rt.conn.Closing() || min(before, buffered) <= 2*rt.env.Shards.Config().ReplyLimit(engine.Normal) {
		return true
	}
	rt.node.Stats.OutputDisconnects.Add(1)
	rt.conn.Close()
	return false
}
