package server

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
var errShardPanic = errors.New("internal error: the shard's part of the move failed")

// carry carries out the actions of an engine.
func (v *mover) execute(actions []migrate.Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case migrate.Send:
			v.send(&a.Frame)
		case migrate.ProposeCommit:
			if v.proposedAt == 0 {
				v.proposedAt = time.Since(v.started)
			}
			v.propose(a.Move, true)
		case migrate.ProposeAbort:
			v.propose(a.Move, false)
		default:
			v.applyToShard(a)
		}
	}
}

// send sends a frame to the other end. It may be lost.
func (v *mover) send(f *migrate.Frame) {
	to := v.initial.Primary
	body := f.Body
	switch f.Kind {
	case migrate.FrameChunk:
		to = v.initial.MoveTarget
	case migrate.FrameAck:
		body = v.appendCommandCount(nil)
	}
	v.g.peers.SendParts(to, topicMove, f.AppendHeader(nil), body)
}

// order carries out an action on the shard. The shard may already follow a newer directory than the mover, by which
// this move has ended (coordinator.Node.Follow): then it is left as it is.
func (v *mover) applyToShard(a migrate.Action) {
	switch a := a.(type) {
	case migrate.BeginExport:
		v.onSource(func(e *engine.Engine) { e.BeginExport(a.Move) })
	case migrate.ExportChunk:
		v.pacer.pending = &a // see export
	case migrate.Seal:
		v.pacer.sealing = true
		v.onSource(func(e *engine.Engine) {
			e.Seal()
			v.sealedAt.Store(int64(time.Since(v.started)))
		})
	case migrate.Resume:
		v.pacer.sealing = false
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
		v.runWithResult(shardResult{move: v.initial.MoveID, imported: true}, func(e *engine.Engine, r *shardResult) {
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
	epoch := v.initial.Epoch
	v.onShard(func(e *engine.Engine) {
		if !e.Closed() && e.Epoch() == epoch {
			f(e)
		}
	})
}

// work is onShard for an f with a result. The mover gets r as f has left it, or errOrder if f panics.
func (v *mover) runWithResult(r shardResult, f func(e *engine.Engine, r *shardResult)) {
	r.err = errShardPanic
	v.onShard(func(e *engine.Engine) {
		defer func() { v.in.addResult(r) }()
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
	done   atomic.Bool
}

// proposeFor is how long one proposal may take. The engine repeats it.
const proposalTimeout = 2 * time.Second

// propose asks the catalog to end the move, unless the same proposal is running. The answer is the next directory.
func (v *mover) propose(move uint64, commit bool) {
	if p := v.proposal; p != nil && !p.done.Load() && p.move == move && p.commit == commit {
		return
	}
	v.cancelProposal()
	if v.committer == nil {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, proposalTimeout)
	p := &proposal{move: move, commit: commit, cancel: cancel}
	v.proposal = p
	v.wg.Go(func() {
		defer p.done.Store(true)
		defer cancel()
		if err := v.committer.EndMove(ctx, v.shard, move, commit); err != nil && ctx.Err() == nil {
			v.g.log.Debug("the catalog refuses to end a move", "shard", v.shard, "move", move, "commit", commit, "error", err)
		}
	})
}

// withdraw cancels the running proposal.
func (v *mover) cancelProposal() {
	if v.proposal != nil {
		v.proposal.cancel()
		v.proposal = nil
	}
}
