package server

import (
	"encoding/binary"
	"time"

	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/shard/engine"
)

// pace keeps a move from slowing down clients. The engine asks for a chunk as soon as its window has room; the order
// waits here until it may be carried out. While neither node serves clients, chunks follow each other as fast as the
// nodes can. Otherwise there is one at a time, with a pause after it. There are no pauses when so much has changed
// behind the walk that clients would have to wait for it at the end.
type movePacer struct {
	pending          *migrate.ExportChunk // the waiting order, nil: none
	requestedAt      time.Time            // when the last chunk was asked for, zero: none is in flight
	sealing          bool                 // the shard is being sealed, so clients wait
	pausedUntil      time.Time            // end of the pause
	lastCommandCount uint64               // this node's count of clients' commands when it was last read
	recentCommands   uint64               // clients' commands at both nodes since the last pause
}

const (
	// restTimes is the longest pause after a chunk, as a multiple of the time from its order to its
	// acknowledgement; with fewer commands of clients than that, the multiple is their number. So a move
	// uses at most a sixth of the nodes' time while they serve clients.
	maxPauseFactor = 5
	minMovePause   = time.Millisecond
	maxMovePause   = 200 * time.Millisecond
	// patientFor is how long a move makes long pauses. After that it would rather end soon, as it may not
	// keep up with what changes.
	slowMovePeriod = time.Minute
	// together is how many chunks may be in flight while there are no clients. With more, the first client
	// to come would have to wait for them.
	maxIdleChunks = 8
)

// rest begins a pause after a chunk that took so long.
func (p *movePacer) pause(took time.Duration, allowLong bool) {
	factor := min(maxPauseFactor, p.recentCommands)
	p.requestedAt, p.recentCommands = time.Time{}, 0
	if factor == 0 {
		return
	}
	if !allowLong {
		took = 0
	}
	p.pausedUntil = time.Now().Add(min(max(time.Duration(factor)*took, minMovePause), maxMovePause))
}

// export makes the next chunk if one is wanted and it is time for it.
func (v *mover) exportChunk() {
	a := v.pacer.pending
	if a == nil || !v.mayExport() {
		return
	}
	v.pacer.pending, v.pacer.requestedAt = nil, time.Now()
	v.runWithResult(shardResult{move: a.Move}, func(e *engine.Engine, r *shardResult) {
		r.chunk, r.done = e.ExportChunk(a.Move, a.Max)
		r.err = nil
		r.progress = e.ExportProgress()
	})
}

func (v *mover) mayExport() bool {
	p := &v.pacer
	if p.sealing {
		return true
	}
	p.recentCommands += v.commandDelta()
	behind := v.handle.Engine.ExportPendingBytes.Load() > migrate.SealBelow
	limit := 1
	if p.recentCommands == 0 || behind {
		limit = maxIdleChunks
	}
	return v.source.Status().Unacked < limit && (behind || !time.Now().Before(p.pausedUntil))
}

// rest begins a pause when all chunks were acknowledged.
func (v *mover) pauseIfAcked() {
	if p := &v.pacer; !p.requestedAt.IsZero() && p.pending != nil && v.source.Status().Unacked == 0 {
		p.recentCommands += v.commandDelta()
		p.pause(time.Since(p.requestedAt), time.Since(v.startedAt) < slowMovePeriod)
	}
}

// commands returns how many commands this node has run since the last call, for clients of any node.
func (v *mover) commandDelta() uint64 {
	now, before := v.g.CommandCounter()(), v.pacer.lastCommandCount
	v.pacer.lastCommandCount = now
	return now - before
}

// An acknowledgement has the number of commands that the target has run since the last one.

func (v *mover) appendCommandCount(body []byte) []byte {
	return binary.AppendUvarint(body, v.commandDelta())
}

func (v *mover) readCommandCount(body []byte) {
	n, _ := binary.Uvarint(body) // 0: it does not say
	v.pacer.recentCommands += n
}
