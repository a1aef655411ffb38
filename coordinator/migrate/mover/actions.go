package mover

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// errShardPanic is the result of a move step that panicked on the shard.
var errShardPanic = errors.New("internal error: a move step panicked on the shard")

// execute performs the actions returned by the move's state machine.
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

// send sends a frame to the other side of the move. Delivery is not guaranteed.
func (v *mover) send(f *migrate.Frame) {
	to := v.initial.Primary
	body := f.Body
	switch f.Kind {
	case migrate.FrameChunk:
		to = v.initial.MoveTarget
	case migrate.FrameAck:
		body = v.appendCommandCount(nil)
	}
	v.o.Peers.SendFrame(to, f.AppendHeader(nil), body)
}

// applyToShard performs an action on the shard. The shard may already have applied a newer topology in which this move
// has ended (see coordinator.Node.ApplyTopology); in that case the shard is left unchanged.
func (v *mover) applyToShard(a migrate.Action) {
	switch a := a.(type) {
	case migrate.BeginExport:
		v.onSource(func(e *engine.Engine) { e.BeginExport(a.Move) })
	case migrate.ExportChunk:
		v.pacer.pending = &a // see exportChunk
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
		v.handle.RunOrSend(func(e *engine.Engine) {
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
		v.handle.RunOrSend((*engine.Engine).AbortImport)
	case migrate.Drop, migrate.Open: // done when the node applies the new topology
	}
}

// onSource runs f on the shard, unless the shard has closed or its epoch has changed since the move began.
func (v *mover) onSource(f func(e *engine.Engine)) {
	epoch := v.initial.Epoch
	v.handle.RunOrSend(func(e *engine.Engine) {
		if !e.Closed() && e.Epoch() == epoch {
			f(e)
		}
	})
}

// runWithResult runs f on the shard and then delivers r to the mover's inbox. r.err is errShardPanic unless f
// overwrites it, so that a panic is reported as a failure.
func (v *mover) runWithResult(r shardResult, f func(e *engine.Engine, r *shardResult)) {
	r.err = errShardPanic
	v.handle.RunOrSend(func(e *engine.Engine) {
		defer func() { v.in.addResult(r) }()
		f(e, &r)
	})
}

// proposal is an in-flight request to the catalog to commit or abort a move.
type proposal struct {
	move   uint64
	commit bool
	cancel context.CancelFunc
	done   atomic.Bool
}

// proposalTimeout bounds a single proposal. The move's state machine retries after a timeout.
const proposalTimeout = 2 * time.Second

// propose asks the catalog to commit or abort the move, unless the same proposal is already in flight. The outcome
// arrives as a topology update.
func (v *mover) propose(move uint64, commit bool) {
	if p := v.proposal; p != nil && !p.done.Load() && p.move == move && p.commit == commit {
		return
	}
	v.cancelProposal()
	if v.o.Committer == nil {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, proposalTimeout)
	p := &proposal{move: move, commit: commit, cancel: cancel}
	v.proposal = p
	v.wg.Go(func() {
		defer p.done.Store(true)
		defer cancel()
		if err := v.o.Committer.EndMove(ctx, v.shard, move, commit); err != nil && ctx.Err() == nil {
			v.o.Logger.Debug("catalog rejected move outcome",
				"shard", v.shard, "move", move, "commit", commit, "error", err)
		}
	})
}

// cancelProposal cancels the in-flight proposal, if any.
func (v *mover) cancelProposal() {
	if v.proposal != nil {
		v.proposal.cancel()
		v.proposal = nil
	}
}
