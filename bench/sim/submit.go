package sim

import (
	"maps"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// groupMost is how long a loop's calls wait for company at most, in milliseconds: clients
// are few here, and would be alone otherwise.
const maxBatchDelay = 50

// submit begins the saga of a call, as a gateway does: on its event loop if it will not keep
// that for long.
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
	p.turn(func() {
		if p.w.rng.IntN(4) == 0 || !p.batcher.Add(links{p}, ticket, call) {
			p.sagas.Drive(links{p}, ticket, call, call.Post)
		}
	})
	if p.batcher.Pending() {
		p.after(p.w.rng.Int64N(maxBatchDelay), p.flushBatches)
	}
}

// group is the end of a turn of the loop.
func (p *process) flushBatches() {
	if !p.serving() {
		p.batcher.Reject(errFenced)
		return
	}
	if p.turn(func() { p.batcher.StartReady(p.clock()) }); p.batcher.Pending() {
		p.after(p.w.rng.Int64N(maxBatchDelay), p.flushBatches)
	}
}

// replied is the reply to a call, or that its client waits.
func (p *process) replied(o *op, text string) {
	if p.dead {
		return
	}
	o.client.connTo(p).send(p, len(text), written{}, output{p.last(), func() {
		switch {
		case saysNothingDone(text):
			o.undone = true
		case saysUnknown(text), o.mayBeStale():
			o.unsure = true
		case o.batch != nil:
			o.batch.replied = true
		case o.moment == nil && !o.waits:
			p.w.happened(o).sure = true // it needed no shard
		}
		if o.unsure && o.batch != nil {
			o.batch.unsure = true
			p.w.Stats.Told++
		}
		o.answer(text, o.waits)
	}})
}

// ran notes that a saga has run a task. Once the last one has run, all its locks are there
// together: this is the moment of the call, if it takes effect.
func (w *World) ran(p *process, t *engine.Task) {
	o, attempt := w.calls[t.Saga], t.Attempt
	if o == nil || attempt < o.attempt || o.moment != nil && o.moment.sure {
		return
	}
	wrote, own, ran := t.Wrote, halves{}, []int{t.Shard}
	if attempt == o.attempt && o.moment != nil {
		wrote = wrote || o.moment.wrote
		maps.Copy(own, o.moment.own)
		ran = append(ran, o.moment.ran...)
	}
	if p == o.at {
		own[t.Shard] = nil
	}
	if o.attempt = attempt; o.moment != nil {
		w.unhappened(o)
	}
	m := w.happened(o)
	m.wrote, m.own, m.ran = wrote, own, ran
}

// committed notes that a saga commits at a shard.
func (w *World) committed(id engine.SagaID, attempt uint64) {
	if o := w.calls[id]; o != nil && o.attempt == attempt && o.moment != nil && !o.moment.sure {
		o.moment.sure = true
		w.Stats.Commits++
		w.postponeUntilLoss(o)
		// A process has aborted it, and was lost before its log said so. Reads there may have come first.
		if m := o.moment; m.wrote && m.freed != nil && (m.freed.dead || m.freed.deposed) {
			w.unhappened(o)
			o.moment, w.history = m, append(w.history, m)
		}
	}
}

// sent counts orders that cross the network.
func (w *World) sent(o *engine.SagaRequest) {
	switch s := &w.Stats; o.Kind {
	case engine.RequestRun:
		if len(o.Work) == 0 && len(o.Participants) == 0 {
			s.Confirms++
		}
		if len(o.Work) > 0 && o.DiscardReplies {
			s.Workspaces++
		}
	case engine.RequestAbort:
		if o.WillRetry {
			s.Again++
		}
	case engine.RequestQueryVote:
		s.VoteRequests++
	}
}
