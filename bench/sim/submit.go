package sim

import (
	"maps"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// maxBatchDelay is the longest time, in milliseconds, that a call waits for other calls to join its batch. The
// simulation has so few clients that batches would not form otherwise.
const maxBatchDelay = 50

// submit starts a call's saga as a gateway does. If the saga cannot block the event loop for long, it usually runs on
// the loop.
func (p *process) submit(o *op, call *saga.Call) {
	call.Post = func(f func()) { p.after(p.w.delay(), f) }
	if call.Block != nil || !p.env.LoopSafe(call) || p.w.rng.IntN(3) == 0 {
		p.submitted[call] = o
		p.sagas.Submit(nil, call, func() { p.replied(o, string(call.Out.Buf)) })
		return
	}
	p.lastTicket++
	ticket := p.lastTicket
	p.tickets[ticket] = o
	p.runCoordinator(func() {
		if p.w.rng.IntN(4) == 0 || !p.batcher.Add(peerLinks{p}, ticket, call) {
			p.sagas.Drive(peerLinks{p}, ticket, call, call.Post)
		}
	})
	if p.batcher.Pending() {
		p.after(p.w.rng.Int64N(maxBatchDelay), p.flushBatches)
	}
}

// flushBatches starts the batches that are ready, as the end of an event loop iteration does.
func (p *process) flushBatches() {
	if !p.serving() {
		p.batcher.Reject(errFenced)
		return
	}
	if p.runCoordinator(func() { p.batcher.StartReady(p.clock()) }); p.batcher.Pending() {
		p.after(p.w.rng.Int64N(maxBatchDelay), p.flushBatches)
	}
}

// replied delivers the reply to a call, or the notification that its client is blocked, through the output gate.
func (p *process) replied(o *op, text string) {
	if p.dead {
		return
	}
	o.client.connTo(p).send(p, len(text), logRange{}, output{p.last(), func() {
		switch {
		case isNoEffectReply(text):
			o.noEffect = true
		case isUnknownReply(text), o.mayBeStale():
			o.unknown = true
		case o.batch != nil:
			o.batch.replied = true
		case o.point == nil && !o.waiting:
			p.w.recordEffect(o).definite = true // The call needed no shard.
		}
		if o.unknown && o.batch != nil {
			o.batch.unknown = true
			p.w.Stats.UnknownBatched++
		}
		o.reply(text, o.waiting)
	}})
}

// noteTask records that a saga has run a task, and moves the call's tentative linearization point to the end of the
// history. The final point is therefore the saga's last task, when it holds all of its locks.
func (w *World) noteTask(p *process, t *engine.Task) {
	o, attempt := w.calls[t.Saga], t.Attempt
	if o == nil || attempt < o.attempt || o.point != nil && o.point.definite {
		return
	}
	wrote, localShards, shards := t.Wrote, localShardLosses{}, []int{t.Shard}
	if attempt == o.attempt && o.point != nil {
		wrote = wrote || o.point.wrote
		maps.Copy(localShards, o.point.localShards)
		shards = append(shards, o.point.shards...)
	}
	if p == o.proc {
		localShards[t.Shard] = nil
	}
	if o.attempt = attempt; o.point != nil {
		w.retractEffect(o)
	}
	entry := w.recordEffect(o)
	entry.wrote, entry.localShards, entry.shards = wrote, localShards, shards
}

// noteCommit records that a saga commits on a shard.
func (w *World) noteCommit(id engine.SagaID, attempt uint64) {
	if o := w.calls[id]; o != nil && o.attempt == attempt && o.point != nil && !o.point.definite {
		o.point.definite = true
		w.Stats.Commits++
		w.postponeUntilLoss(o)
		// A process aborted the saga and died before logging the abort. Reads on that process may have seen the data
		// without the saga's writes, so move the saga's linearization point to the end of the history.
		if entry := o.point; entry.wrote && entry.abortedBy != nil &&
			(entry.abortedBy.dead || entry.abortedBy.superseded) {
			w.retractEffect(o)
			o.point, w.history = entry, append(w.history, entry)
		}
	}
}

// countRequest updates the statistics for a request that crosses the network.
func (w *World) countRequest(req *engine.SagaRequest) {
	switch s := &w.Stats; req.Kind {
	case engine.RequestRun:
		if len(req.Work) == 0 && len(req.Participants) == 0 {
			s.Confirms++
		}
		if len(req.Work) > 0 && req.DiscardReplies {
			s.Workspaces++
		}
	case engine.RequestAbort:
		if req.WillRetry {
			s.Retries++
		}
	case engine.RequestQueryVote:
		s.VoteRequests++
	}
}
