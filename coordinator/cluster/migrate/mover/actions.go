package mover

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/migrate"
)

// execute performs the actions returned by the move's state machine.
func (m *mover) execute(actions []migrate.Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case migrate.Send:
			m.send(a.Frame)
		case migrate.ProposeCommit:
			if m.proposedAt == 0 {
				m.proposedAt = time.Since(m.started)
			}
			m.propose(a.Move, true)
		case migrate.ProposeAbort:
			m.recordAbort(a.Move, a.Reason)
			m.propose(a.Move, false)
		default:
			m.applyToShard(a)
		}
	}
}

// send sends a frame to the other side of the move. Delivery is not guaranteed.
func (m *mover) send(f migrate.Frame) {
	to := m.initial.Primary
	f.Shard = uint16(m.peerShard)
	switch f.Kind {
	case migrate.FrameChunk:
		to = m.initial.MoveTarget
	case migrate.FrameAck:
		f.Body = binary.AppendUvarint(nil, m.opts.CommandCount())
	}
	if m.withinNode() {
		m.deliver(to, f)
	} else {
		m.opts.Peers.SendFrame(to, f.AppendHeader(nil), f.Body)
	}
}

// applyToShard performs an action on the shard. The shard may already have applied a newer topology in which this move
// has ended (see shardtable.Table.Apply); in that case the shard is left unchanged.
func (m *mover) applyToShard(a migrate.Action) {
	move, epoch := m.initial.MoveID, m.initial.Epoch
	switch a := a.(type) {
	case migrate.BeginExport:
		if at := m.initial.SplitAt; at != 0 {
			m.handle.BeginSplit(epoch, a.Move, at)
		} else {
			m.handle.BeginExport(epoch, a.Move)
		}
	case migrate.ExportChunk:
		m.pacer.pending = &a // exportChunk, in pace.go, performs the export once mayExport allows it.
	case migrate.Seal:
		m.pacer.sealing = true
		m.handle.SealForMove(epoch, func() { m.sealedAt.Store(int64(time.Since(m.started))) })
	case migrate.Unseal:
		m.pacer.sealing = false
		m.handle.UnsealForMove(epoch)
	case migrate.AbortExport:
		m.handle.AbortExport(epoch)
	case migrate.BeginImport:
		m.handle.BeginImport(a.Move)
	case migrate.ImportChunk:
		m.unsyncedBytes += len(a.Chunk)
		m.handle.ImportChunk(a.Chunk, func(complete bool, err error) {
			m.in.addResult(shardResult{move: move, err: err, imported: true, complete: complete})
		})
	case migrate.Discard:
		m.handle.AbortImport()
	case migrate.Drop, migrate.Open: // done when the node applies the new topology
	}
}

// proposal is an in-flight request to the catalog to commit or abort a move.
type proposal struct {
	move   uint64
	commit bool
	cancel context.CancelFunc
	done   atomic.Bool
}

// proposalTimeout bounds a single proposal. The move's state machine proposes again after a timeout.
const proposalTimeout = 2 * time.Second

// propose asks the catalog to commit or abort the move, unless the same proposal is already in flight. The outcome
// arrives as a topology update.
func (m *mover) propose(move uint64, commit bool) {
	if p := m.proposal; p != nil && !p.done.Load() && p.move == move && p.commit == commit {
		return
	}
	m.cancelProposal()
	if m.opts.Committer == nil {
		return
	}
	ctx, cancel := context.WithTimeout(m.ctx, proposalTimeout)
	p := &proposal{move: move, commit: commit, cancel: cancel}
	m.proposal = p
	m.wg.Go(func() {
		defer p.done.Store(true)
		defer cancel()
		if err := m.opts.Committer.EndMove(ctx, m.shard, move, commit); err != nil && ctx.Err() == nil {
			m.opts.Logger.Debug("catalog rejected move outcome",
				"shard", m.shard, "move", move, "commit", commit, "error", err)
		}
	})
}

// cancelProposal cancels the in-flight proposal, if any.
func (m *mover) cancelProposal() {
	if m.proposal != nil {
		m.proposal.cancel()
		m.proposal = nil
	}
}
