package migrate

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Source is the end of a move at the node that owns the shard.
type Source struct {
	shard   int
	initial topology.Assignment
	phase   phase
	actions []Action

	exportState
	sendWindow

	sealedAt    int64
	proposeAt   int64
	abortReason string // why the move was given up
}

// exporting is how far the source has exported the shard.
type exportState struct {
	requested     bool  // an ExportChunk is under way
	nextRequestAt int64 // earliest time for the next one
	scanIdleSince int64 // since when the walk has stopped: it has ended, or sagas hold the rest
	exportDone    bool  // the last chunk was exported
	progress      engine.Progress
}

// window has the chunks that were sent and not acknowledged.
type sendWindow struct {
	next    uint64   // number of the next chunk
	base    uint64   // of the oldest one in unacked
	unacked [][]byte // from base on
	bytes   int      // of unacked
	sentAt  int64    // when all of unacked was sent again, or all was acknowledged
	ackedAt int64    // time of the last acknowledgement of new chunks
}

// phase is how far a Source has come.
type phase uint8

const (
	copying  phase = iota // the shard serves
	sealed                // the rest is on its way
	deciding              // the target has all
	aborting              // it is to end, once the catalog says so
	finished
)

var phaseNames = [...]string{"copying", "sealed", "deciding", "aborting", "over"}

// NewSource returns the source of the move that the shard's assignment names. Times are
// of a monotonic clock, in milliseconds.
func NewSource(shard int, assignment topology.Assignment, now int64) *Source {
	return &Source{
		shard: shard, initial: assignment,
		exportState: exportState{scanIdleSince: math.MaxInt64}, sendWindow: sendWindow{sentAt: now, ackedAt: now},
	}
}

// Begin starts the move.
func (s *Source) Begin(now int64) []Action {
	s.emit(BeginExport{s.initial.MoveID})
	s.requestChunk(now)
	return s.takeActions()
}

// Over tells whether the move has ended, and there will be no more actions.
func (s *Source) Done() bool { return s.phase == finished }

// Move returns the move's identity.
func (s *Source) Move() uint64 { return s.initial.MoveID }

// Status describes how far a move has come.
type Status struct {
	Shard       int
	Move        uint64
	To          topology.MemberNumber
	Phase       string
	AbortReason string // why the move was given up
	engine.Progress
	Unacked int // chunks on their way
}

// Status returns how far the move has come.
func (s *Source) Status() Status {
	return Status{s.shard, s.initial.MoveID, s.initial.MoveTarget, phaseNames[s.phase], s.abortReason, s.progress, len(s.unacked)}
}

// Chunk takes the results of engine.ExportChunk, and the progress after it.
func (s *Source) Chunk(chunk []byte, done bool, err error, p engine.Progress, now int64) []Action {
	s.requested, s.progress = false, p
	if s.phase != copying && s.phase != sealed {
		return nil
	}
	switch {
	case err != nil:
		s.abort(err.Error(), now)
		return s.takeActions()
	case chunk == nil:
		s.nextRequestAt = now + PollInterval
	default:
		s.push(chunk, now)
	}
	s.exportDone = done
	if s.scanIdleSince = min(s.scanIdleSince, now); chunk != nil && p.Remaining > 0 {
		s.scanIdleSince = math.MaxInt64
	}
	s.updateSeal(now)
	s.requestChunk(now)
	return s.takeActions()
}

// weigh seals the shard when little is left, or when changes come faster than they are sent. In the latter case
// the shard serves again once half of them are sent, or if the target is silent.
func (s *Source) updateSeal(now int64) {
	left, behind, waited := s.progress.Remaining, s.progress.PendingBytes, now-s.scanIdleSince
	nearlyDone := left == 0 && (behind <= SealBelow || waited >= CatchUpTimeout) || waited >= LockedKeysTimeout
	unresponsive := len(s.unacked) > 0 && now-s.ackedAt >= ResendAfter
	switch {
	case s.phase == copying && (nearlyDone || behind > ThrottleBacklog && !unresponsive):
		s.phase, s.sealedAt, s.nextRequestAt = sealed, now, now
		s.emit(Seal{})
	case s.phase == sealed && !nearlyDone && left > 0 && (behind <= ThrottleBacklog/2 || unresponsive):
		s.phase = copying
		s.emit(Resume{})
	case behind > MaxBacklog:
		s.abort("the target takes too little of what changes", now)
	}
}

func (s *Source) push(chunk []byte, now int64) {
	if len(s.unacked) == 0 {
		s.sentAt, s.ackedAt = now, now
	}
	s.unacked = append(s.unacked, chunk)
	s.bytes += len(chunk)
	s.send(s.next, chunk)
	s.next++
}

func (s *Source) send(seq uint64, chunk []byte) {
	s.emit(Send{Frame{Kind: FrameChunk, Shard: uint16(s.shard), Move: s.initial.MoveID, Seq: seq, Body: chunk}})
}

// ask asks for the next chunk if the window has room.
func (s *Source) requestChunk(now int64) {
	if (s.phase == copying || s.phase == sealed) && !s.requested && !s.exportDone && now >= s.nextRequestAt &&
		len(s.unacked) < Window && s.bytes < WindowBytes {
		s.requested = true
		s.emit(ExportChunk{s.initial.MoveID, ChunkBytes})
	}
}

// Frame takes a frame from the target.
func (s *Source) Frame(f *Frame, now int64) []Action {
	if f.Move != s.initial.MoveID || s.phase == aborting || s.phase == finished {
		return nil
	}
	switch f.Kind {
	case FrameRefuse:
		s.abort(fmt.Sprintf("the target refuses: %.*q", MaxReason, f.Body), now)
	case FrameAck:
		s.handleAck(f.Seq, now)
	case FrameReady:
		s.handleAck(f.Seq, now)
		s.resend(now)
	}
	s.requestChunk(now)
	return s.takeActions()
}

// acknowledged forgets the chunks before seq.
func (s *Source) handleAck(seq uint64, now int64) {
	if seq <= s.base || seq > s.next {
		return // late, or not ours
	}
	for ; s.base < seq; s.base++ {
		s.bytes -= len(s.unacked[0])
		s.unacked[0] = nil
		s.unacked = s.unacked[1:]
	}
	s.ackedAt, s.sentAt = now, now
	if s.exportDone && s.base == s.next {
		s.phase = deciding
		s.propose(now)
	}
}

func (s *Source) resend(now int64) {
	s.sentAt = now
	for i, chunk := range s.unacked {
		s.send(s.base+uint64(i), chunk)
	}
}

// Linked is to be called when the link to the target is back. Chunks on their way may be lost.
func (s *Source) Reconnected(now int64) []Action {
	if s.phase == copying || s.phase == sealed {
		s.resend(now)
	}
	return s.takeActions()
}

// Suspected is to be called when the target is suspected to be down, so that clients who wait at the seal do not
// wait for it.
func (s *Source) Suspected(now int64) []Action {
	if s.phase == sealed || s.phase == deciding {
		s.abort("the target is taken to be down", now)
	}
	return s.takeActions()
}

// Tick is to be called every few milliseconds. behind is the present engine.Progress.Behind.
func (s *Source) Tick(now int64, behind int) []Action {
	s.progress.PendingBytes = behind
	switch s.phase {
	case copying, sealed:
		if len(s.unacked) > 0 && now-s.ackedAt >= StallTimeout {
			s.abort("the target does not answer", now)
			break
		}
		if len(s.unacked) > 0 && now-s.sentAt >= ResendAfter {
			s.resend(now)
		}
		if s.next > 0 {
			s.updateSeal(now)
		}
		s.requestChunk(now)
	case deciding, aborting:
		if now >= s.proposeAt {
			s.propose(now)
		}
	}
	if (s.phase == sealed || s.phase == deciding) && now-s.sealedAt >= SealTimeout {
		s.abort("sealed for too long", now)
	}
	return s.takeActions()
}

// giveUp proposes to abort the move. The shard stays sealed until the catalog has decided, as the move may have been
// committed.
func (s *Source) abort(reason string, now int64) {
	s.phase, s.abortReason = aborting, reason
	s.unacked, s.bytes = nil, 0
	s.propose(now)
}

func (s *Source) propose(now int64) {
	s.proposeAt = now + ProposeInterval
	if s.phase == deciding {
		s.emit(ProposeCommit{s.initial.MoveID})
	} else {
		s.emit(ProposeAbort{s.initial.MoveID, s.abortReason})
	}
}

// Assigned takes the shard's newest assignment.
func (s *Source) Assigned(p topology.Assignment, now int64) []Action {
	if s.phase == finished {
		return nil
	}
	switch OutcomeOf(s.initial, p) {
	case Undecided:
		return nil
	case Aborted:
		s.emit(Unseal{})
	case Committed, SwitchedOver, Superseded:
		s.emit(Drop{})
	}
	s.phase, s.unacked, s.bytes = finished, nil, 0
	return s.takeActions()
}

func (s *Source) emit(a Action) { s.actions = append(s.actions, a) }

func (s *Source) takeActions() []Action {
	out := s.actions
	s.actions = nil
	return out
}
