package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard/command"
)

// worker holds the state that the sessions of one event loop share.
type worker struct {
	routing   *router.Loop
	stats     *stats.Loop
	lookahead lookahead
	pools     replies.Pools

	// Consecutive commands reuse this memory to avoid allocations.
	call  saga.Call
	local LocalCall
	queue *multiQueue // a spare queue, or nil
	keys  []command.KeyPos
}

// NewWorker implements eventloop.Handler.
func (srv *Server) NewWorker() any {
	counters := stats.NewLoop(srv.Stats, srv.Metrics)
	return &worker{routing: srv.routing.NewLoop(counters), stats: counters}
}

// LoopOf returns the peer connections of the event loop that owns the worker w.
func LoopOf(w any) *peer.Loop { return w.(*worker).routing.Peers() }

// EndIteration implements eventloop.Handler.
func (srv *Server) EndIteration(w any) (mayYield bool) {
	wk := w.(*worker)
	waiting := wk.routing.EndIteration()
	if wk.stats.Dirty() {
		wk.stats.Flush(&srv.Admission.Limits().Slow)
	}
	wk.stats.EndIteration()
	return !waiting
}

// FlushReplies implements eventloop.Coalescer.
func (w *worker) FlushReplies() (sends bool) { return w.routing.FlushReplies() }
