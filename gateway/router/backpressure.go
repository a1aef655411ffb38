package router

import (
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/engine"
)

// admitSagaReply reports whether the reply to a saga may be buffered, and closes the connection if not. A saga cannot
// be deferred once it has started, so this check is what bounds a pipeline of sagas. Their unread replies may total at
// most twice the reply limit.
func (rt *Router) admitSagaReply(size int) bool {
	before := rt.sagaBytes
	rt.sagaBytes += size
	if before < eventloop.SoftOutputLimit {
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
