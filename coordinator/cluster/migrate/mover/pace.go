package mover

import (
	"time"

	"github.com/troupedb/troupe/actors/pace"
	"github.com/troupedb/troupe/coordinator/cluster/migrate"
	"github.com/troupedb/troupe/shard"
)

// pacer keeps a shard move from slowing down clients. The state machine requests a chunk as soon as its window allows,
// and the pacer delays that request.
//
// While either node serves commands, the move pauses in proportion to the time that exporting has taken, like a full
// sync. Several chunks are in flight, so the length of a round trip matters little.
type pacer struct {
	pace.Pacer
	pending        *migrate.ExportChunk // the request waiting to run, or nil
	requestedAt    time.Time            // when the last chunk was requested from the shard
	sealing        bool                 // the shard is being sealed, so clients are blocked
	pausedUntil    time.Time
	targetCommands uint64 // the target's command count, as of its last acknowledgement
}

// pacedPeriod is how long a move may pause. A move that takes longer may not be keeping up with the write rate.
const pacedPeriod = time.Minute

// exportChunk exports the next chunk if one has been requested and pacing allows it.
func (m *mover) exportChunk() {
	request := m.pacer.pending
	if request == nil || !m.mayExport() {
		return
	}
	m.pacer.pending, m.pacer.requestedAt = nil, time.Now()
	m.handle.ExportChunk(request.Move, request.Max, func(c shard.ExportedChunk, err error) {
		m.in.addResult(shardResult{move: request.Move, err: err, chunk: c.Data, done: c.Last, progress: c.Progress})
	})
}

// mayExport reports whether the requested chunk may be exported now. Apart from pacing the move, it holds back the
// split of a promoted shard until recovery.Driver has synced the journal.
func (m *mover) mayExport() bool {
	p := &m.pacer
	if p.sealing {
		return true
	}
	// The commit of a split makes the catalog forget the parent's promotion. A restart could then not complete that
	// promotion, so it must first be durable.
	if m.initial.SplitAt != 0 && m.initial.Origin.IsPromotion() && m.opts.PromotionPending() {
		return false
	}
	return m.isUrgent() || !time.Now().Before(p.pausedUntil)
}

// isUrgent reports whether the move must not pause. Clients would have to wait at the end of the move for a large
// backlog of changes, and a hub that spreads for memory may fill up before a paced move ends.
func (m *mover) isUrgent() bool {
	return m.handle.Stats().ExportPendingBytes.Load() > migrate.SealBelow || m.opts.Topology.Load().SpreadsForMemory ||
		time.Since(m.startedAt) >= pacedPeriod
}

// pauseAfterChunk starts the pause that follows the export of a chunk. A chunk that has skipped a pause adds none,
// because the skipped pauses would otherwise accumulate.
func (m *mover) pauseAfterChunk() {
	if p, now := &m.pacer, time.Now(); !p.requestedAt.Before(p.pausedUntil) {
		p.pausedUntil = now.Add(p.AfterChunk(p.requestedAt, now, m.opts.CommandCount()+p.targetCommands))
	}
}
