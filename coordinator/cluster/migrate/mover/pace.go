package mover

import (
	"encoding/binary"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/migrate"
	"github.com/troupedb/troupe/shard"
)

// pacer keeps a shard move from slowing down clients. The state machine requests a chunk as soon as its window allows,
// and the pacer delays that request.
//
// While neither node is serving commands, chunks are sent as fast as possible. Otherwise they are sent one at a time,
// each followed by a pause. Pauses are skipped while there is a large backlog of changes to keys that were already
// sent, because clients would have to wait for that backlog at the end of the move. They are also skipped while the
// cluster spreads for memory, because the hub may otherwise fill up first.
type pacer struct {
	pending          *migrate.ExportChunk // the request waiting to run, or nil
	requestedAt      time.Time            // when the last chunk was requested; zero if none is in flight
	sealing          bool                 // the shard is being sealed, so clients are blocked
	pausedUntil      time.Time
	lastCommandCount uint64 // this node's command count when it was last read
	recentCommands   uint64 // client commands on both nodes since the last pause
}

const (
	// maxPauseFactor is the longest pause after a chunk, as a multiple of the chunk's round-trip time. If clients ran
	// fewer than maxPauseFactor commands, the command count is the factor. A move therefore takes at most a sixth of
	// the nodes' time while they are busy.
	maxPauseFactor = 5
	minMovePause   = time.Millisecond
	maxMovePause   = 200 * time.Millisecond
	// slowMovePeriod is how long a move may use long pauses. After that the pauses are minimal, because the move may
	// not be keeping up with the write rate.
	slowMovePeriod = time.Minute
	// maxIdleChunks is how many chunks may be in flight while clients are idle. A higher value would delay the next
	// client command.
	maxIdleChunks = 8
)

// pause starts the pause that follows a chunk. roundTrip is the time from the chunk's request to its acknowledgement.
// Unless allowLong is set, the pause is at most minMovePause.
func (p *pacer) pause(roundTrip time.Duration, allowLong bool) {
	factor := min(maxPauseFactor, p.recentCommands)
	p.requestedAt, p.recentCommands = time.Time{}, 0
	if factor == 0 {
		return
	}
	if !allowLong {
		roundTrip = 0
	}
	p.pausedUntil = time.Now().Add(min(max(time.Duration(factor)*roundTrip, minMovePause), maxMovePause))
}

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
	p.recentCommands += m.commandDelta()
	urgent := m.handle.Stats().ExportPendingBytes.Load() > migrate.SealBelow ||
		m.opts.Topology.Load().SpreadsForMemory
	limit := 1
	if p.recentCommands == 0 || urgent {
		limit = maxIdleChunks
	}
	return m.source.Status().Unacked < limit && (urgent || !time.Now().Before(p.pausedUntil))
}

// pauseIfAcked starts a pause once all chunks have been acknowledged.
func (m *mover) pauseIfAcked() {
	if p := &m.pacer; !p.requestedAt.IsZero() && p.pending != nil && m.source.Status().Unacked == 0 {
		p.recentCommands += m.commandDelta()
		p.pause(time.Since(p.requestedAt), time.Since(m.startedAt) < slowMovePeriod)
	}
}

// commandDelta returns how many client commands this node has run since the previous call, including forwarded ones.
func (m *mover) commandDelta() uint64 {
	now, before := m.opts.CommandCount(), m.pacer.lastCommandCount
	m.pacer.lastCommandCount = now
	return now - before
}

// appendCommandCount appends the body of an acknowledgement: the number of commands that the target has run since its
// previous acknowledgement.
func (m *mover) appendCommandCount(body []byte) []byte {
	return binary.AppendUvarint(body, m.commandDelta())
}

func (m *mover) readCommandCount(body []byte) {
	n, _ := binary.Uvarint(body) // 0 if the count is missing
	m.pacer.recentCommands += n
}
