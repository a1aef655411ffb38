package session

import (
	"github.com/troupedb/troupe/gateway/stats"
	"time"

	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// worker holds the state that the sessions of one event loop share.
type worker struct {
	srv       *Server
	fenced    bool         // the node was fenced when the clock was last read
	runner    *saga.Runner // created on first use
	now       int64        // the last clock reading, in Unix milliseconds
	clockRead bool         // now was read in this iteration, after the current input arrived
	loop      *peer.Loop
	lookahead lookahead
	pools     reorderPools
	stats     *stats.Loop
	scratch

	coordinating int // in-flight calls that this loop coordinates
	waiting      int // sessions with pending replies
	batcher      *coordinator.Batcher
	wakeup       wakeupTimer
	dbSize       dbSizer
}

// scratch is memory that consecutive commands reuse to avoid allocations.
type scratch struct {
	req    engine.Request
	call   saga.Call
	local  LocalCall
	queue  *multiQueue // a spare queue, or nil
	remote wire.Request
	keys   []command.KeyPos
}

// NewWorker implements eventloop.Handler.
func (srv *Server) NewWorker() any {
	w := &worker{srv: srv, stats: stats.NewLoop(srv.Stats, srv.Metrics)}
	if srv.PeerNet != nil {
		w.loop = srv.PeerNet.NewLoop()
	}
	return w
}

// LoopOf returns the peer connections of the event loop that owns the worker w.
func LoopOf(w any) *peer.Loop { return w.(*worker).loop }

// EndIteration implements eventloop.Handler.
func (srv *Server) EndIteration(w any) (mayYield bool) {
	wk := w.(*worker)
	wk.startBatches()
	wk.clockRead = false
	if wk.loop != nil {
		wk.loop.EndIteration()
	}
	if wk.stats.Dirty() {
		wk.stats.Flush(&srv.Admission.Limits().Slow)
	}
	return wk.waiting == 0
}

// FlushReplies implements eventloop.Coalescer.
func (w *worker) FlushReplies() (sends bool) {
	return w.loop != nil && (w.loop.Emit() || w.batcher != nil && w.batcher.Pending())
}

// startBatches starts the sagas for batched calls, and a round for any queued DBSIZE requests.
func (w *worker) startBatches() {
	w.dbSize.begin()
	if w.batcher == nil || !w.batcher.Pending() {
		return
	}
	if now := w.clock(); w.fenced {
		w.batcher.Reject(admission.ErrFenced)
	} else {
		w.batcher.StartReady(now)
	}
	if w.batcher.Pending() {
		w.wakeup.arm()
	}
}

// clock returns the current time in Unix milliseconds. It reads the clock and checks the node's lease once for each
// client's input, after that input has been read from the socket. Once per iteration would not be enough, because an
// event loop can stall for seconds between two clients, and its shards may fail over in the meantime.
func (w *worker) clock() int64 {
	if !w.clockRead {
		now := time.Now()
		w.now, w.clockRead = now.UnixMilli(), true
		w.fenced = w.srv.Lease.FencedAt(now)
	}
	return w.now
}
