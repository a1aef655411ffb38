package gateway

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
type pace struct {
	order       *migrate.ExportChunk // the waiting order, nil: none
	requestedAt time.Time            // when the last chunk was asked for, zero: none is in flight
	hurry       bool                 // the shard is being sealed, so clients wait
	until       time.Time            // end of the pause
	seen        uint64               // this node's count of clients' commands when it was last read
	felt        uint64               // clients' commands at both nodes since the last pause
}

const (
	// restTimes is the longest pause after a chunk, as a multiple of the time from its order to its
	// acknowledgement; with fewer commands of clients than that, the multiple is their number. So a move
	// uses at most a sixth of the nodes' time while they serve clients.
	restTimes    = 5
	shortestRest = time.Millisecond
	longestRest  = 200 * time.Millisecond
	// patientFor is how long a move makes long pauses. After that it would rather end soon, as it may not
	// keep up with what changes.
	patientFor = time.Minute
	// together is how many chunks may be in flight while there are no clients. With more, the first client
	// to come would have to wait for them.
	together = 8
)

// rest begins a pause after a chunk that took so long.
func (p *pace) rest(took time.Duration, patient bool) {
	times := min(restTimes, p.felt)
	p.requestedAt, p.felt = time.Time{}, 0
	if times == 0 {
		return
	}
	if !patient {
		took = 0
	}
	p.until = time.Now().Add(min(max(time.Duration(times)*took, shortestRest), longestRest))
}

// export makes the next chunk if one is wanted and it is time for it.
func (v *mover) export() {
	a := v.pace.order
	if a == nil || !v.mayExport() {
		return
	}
	v.pace.order, v.pace.requestedAt = nil, time.Now()
	v.work(result{move: a.Move}, func(e *engine.Engine, r *result) {
		r.chunk, r.done = e.ExportChunk(a.Move, a.Max)
		r.err = nil
		r.progress = e.ExportProgress()
	})
}

func (v *mover) mayExport() bool {
	p := &v.pace
	if p.hurry {
		return true
	}
	p.felt += v.commands()
	behind := v.handle.Engine.ExportPendingBytes.Load() > migrate.SealBelow
	most := 1
	if p.felt == 0 || behind {
		most = together
	}
	return v.source.Status().Unacked < most && (behind || !time.Now().Before(p.until))
}

// rest begins a pause when all chunks were acknowledged.
func (v *mover) rest() {
	if p := &v.pace; !p.requestedAt.IsZero() && p.order != nil && v.source.Status().Unacked == 0 {
		p.felt += v.commands()
		p.rest(time.Since(p.requestedAt), time.Since(v.since) < patientFor)
	}
}

// commands returns how many commands this node has run since the last call, for clients of any node.
func (v *mover) commands() uint64 {
	now, before := v.g.CommandCounter()(), v.pace.seen
	v.pace.seen = now
	return now - before
}

// An acknowledgement has the number of commands that the target has run since the last one.

func (v *mover) appendCommands(body []byte) []byte { return binary.AppendUvarint(body, v.commands()) }

func (v *mover) hearCommands(body []byte) {
	n, _ := binary.Uvarint(body) // 0: it does not say
	v.pace.felt += n
}
