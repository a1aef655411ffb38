package gateway

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// errOrder is the result of an order that has panicked at the shard.
var errOrder = errors.New("internal error: the shard's part of the move failed")

// carry carries out the actions of an engine.
func (v *mover) carry(actions []migrate.Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case migrate.Send:
			v.send(&a.Frame)
		case migrate.ProposeCommit:
			if v.proposed == 0 {
				v.proposed = time.Since(v.began)
			}
			v.propose(a.Move, true)
		case migrate.ProposeAbort:
			v.propose(a.Move, false)
		default:
			v.order(a)
		}
	}
}

// send sends a frame to the other end. It may be lost.
func (v *mover) send(f *migrate.Frame) {
	to := v.begun.Primary
	body := f.Body
	switch f.Kind {
	case migrate.FrameChunk:
		to = v.begun.MoveTarget
	case migrate.FrameAck:
		body = v.appendCommands(nil)
	}
	v.g.peers.TellOf(to, topicMove, f.AppendHeader(nil), body)
}

// order carries out an action on the shard. The shard may already follow a newer directory than the mover, by which
// this move has ended (coordinator.Node.Follow): then it is left as it is.
func (v *mover) order(a migrate.Action) {
	switch a := a.(type) {
	case migrate.BeginExport:
		v.onSource(func(e *engine.Engine) { e.BeginExport(a.Move) })
	case migrate.ExportChunk:
		v.pace.order = &a // see export
	case migrate.Seal:
		v.pace.hurry = true
		v.onSource(func(e *engine.Engine) {
			e.Seal()
			v.sealed.Store(int64(time.Since(v.began)))
		})
	case migrate.Resume:
		v.pace.hurry = false
		v.onSource((*engine.Engine).Unseal)
	case migrate.Unseal:
		v.onSource(func(e *engine.Engine) {
			e.EndExport(true)
			e.Unseal()
		})
	case migrate.BeginImport:
		v.onShard(func(e *engine.Engine) {
			if e.Closed() {
				e.BeginImport(a.Move, shard.Makers())
			}
		})
	case migrate.ImportChunk:
		v.work(result{move: v.begun.MoveID, imported: true}, func(e *engine.Engine, r *result) {
			r.err = e.ImportChunk(a.Chunk)
			r.complete = e.ImportComplete()
		})
	case migrate.Discard:
		v.onShard((*engine.Engine).AbortImport)
	case migrate.Drop, migrate.Open: // Follow does it
	}
}

// onSource is onShard, unless the shard was closed or has another epoch than at the start of the move.
func (v *mover) onSource(f func(e *engine.Engine)) {
	epoch := v.begun.Epoch
	v.onShard(func(e *engine.Engine) {
		if !e.Closed() && e.Epoch() == epoch {
			f(e)
		}
	})
}

// work is onShard for an f with a result. The mover gets r as f has left it, or errOrder if f panics.
func (v *mover) work(r result, f func(e *engine.Engine, r *result)) {
	r.err = errOrder
	v.onShard(func(e *engine.Engine) {
		defer func() { v.in.settle(r) }()
		f(e, &r)
	})
}

// onShard runs f on the shard: at once if that is idle, else by a message.
func (v *mover) onShard(f func(e *engine.Engine)) {
	if l := v.handle.Mailbox; l.TryLockSpin() {
		l.Invoke(shard.Func(f))
		l.Unlock()
		return
	}
	v.handle.Send(shard.Func(f))
}

// proposal is a running request to the catalog.
type proposal struct {
	move   uint64
	commit bool
	cancel context.CancelFunc
	over   atomic.Bool
}

// proposeFor is how long one proposal may take. The engine repeats it.
const proposalTimeout = 2 * time.Second

// propose asks the catalog to end the move, unless the same proposal is running. The answer is the next directory.
func (v *mover) propose(move uint64, commit bool) {
	if p := v.proposal; p != nil && !p.over.Load() && p.move == move && p.commit == commit {
		return
	}
	v.withdraw()
	if v.decide == nil {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, proposalTimeout)
	p := &proposal{move: move, commit: commit, cancel: cancel}
	v.proposal = p
	v.done.Go(func() {
		defer p.over.Store(true)
		defer cancel()
		if err := v.decide.EndMove(ctx, v.shard, move, commit); err != nil && ctx.Err() == nil {
			v.g.log.Debug("the catalog refuses to end a move", "shard", v.shard, "move", move, "commit", commit, "error", err)
		}
	})
}

// withdraw cancels the running proposal.
func (v *mover) withdraw() {
	if v.proposal != nil {
		v.proposal.cancel()
		v.proposal = nil
	}
}
