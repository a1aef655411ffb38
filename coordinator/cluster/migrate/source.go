package migrate

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Source is the side of a move that runs on the shard's current primary.
type Source struct {
	shard   int
	initial topology.Assignment
	phase   phase
	actions []Action

	exportState
	sendWindow

	responded   bool // the target has sent a frame
	sealedAt    int64
	proposeAt   int64
	abortReason string
}

// exportState tracks the progress of the shard's export.
type exportState struct {
	requested     bool  // an ExportChunk is outstanding
	nextRequestAt int64 // earliest time for the next ExportChunk
	scanIdleSince int64 // when the scan of the shard's keys finished, or became blocked by saga locks
	exportDone    bool  // the last chunk has been exported
	progress      engine.Progress
}

// sendWindow holds the chunks that have been sent but not acknowledged.
type sendWindow struct {
	next    uint64 // sequence number of the next chunk
	base    uint64 // sequence number of unacked[0]
	unacked [][]byte
	bytes   int   // total size of unacked
	sentAt  int64 // when the retransmission timer was last reset
	ackedAt int64 // time of the last acknowledgement of new chunks
}

// phase is the state of a Source.
type phase uint8

const (
	copying  phase = iota // the shard is still serving
	sealed                // the shard is sealed while the remaining data is sent
	deciding              // the target has all data, and the commit has been proposed
	aborting              // the abort has been proposed
	finished
)

var phaseNames = [...]string{"copying", "sealed", "deciding", "aborting", "finished"}

// NewSource returns the Source for the move that assignment names. All times are in milliseconds on a monotonic clock.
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

// Done reports whether the move has ended, after which there are no more actions.
func (s *Source) Done() bool { return s.phase == finished }

// Move returns the move's ID.
func (s *Source) Move() uint64 { return s.initial.MoveID }

// Status describes the progress of a move.
type Status struct {
	Shard       int
	Move        uint64
	To          topology.MemberNumber
	Phase       string
	AbortReason string
	engine.Progress
	Unacked int // chunks in flight
}

// Status returns the move's progress.
func (s *Source) Status() Status {
	return Status{
		s.shard, s.initial.MoveID, s.initial.MoveTarget, phaseNames[s.phase], s.abortReason, s.progress, len(s.unacked),
	}
}

// Chunk receives the result of an ExportChunk action, and the export's progress after it. chunk is nil if
// the shard has nothing to send yet. During a split, a sealed parent withholds its last chunk in this way while a
// script is running or a transaction is prepared on it; see engine.Engine.ExportChunk.
func (s *Source) Chunk(chunk []byte, done bool, err error, p engine.Progress, now int64) []Action {
	s.requested, s.progress = false, p
	if s.phase != copying && s.phase != sealed {
		return nil
	}
	switch {
	case err != nil:
		s.abort(err.Error(), now)
		return s.takeActions()
	case chunk == nil && s.phase == sealed && s.initial.SplitAt != 0 && now-s.sealedAt >= SplitWaitTimeout:
		s.abort("a script or transaction on the shard has not finished", now)
		return s.takeActions()
	case chunk == nil:
		s.nextRequestAt = now + PollInterval
	default:
		s.push(chunk, now)
	}
	s.exportDone = done
	s.scanIdleSince = min(s.scanIdleSince, now)
	if chunk != nil && p.Remaining > 0 {
		s.scanIdleSince = math.MaxInt64
	}
	s.updateSeal(now)
	s.requestChunk(now)
	return s.takeActions()
}

// updateSeal seals the shard when little remains to be sent, or when changes arrive faster than they can be sent. In
// the second case it unseals the shard again once the backlog has halved or the target stops responding. It never seals
// the shard for a target that has not responded yet, because the link between the two may have failed.
//
// A seal that cannot complete would only stall the shard's clients, so the move is aborted instead. An unsealed shard
// first waits for LockedKeysTimeout, which limits how often the move is tried again.
func (s *Source) updateSeal(now int64) {
	remaining, backlog, waited := s.progress.Remaining, s.progress.PendingBytes, now-s.scanIdleSince
	nearlyDone := remaining == 0 && (backlog+s.bytes <= SealBelow || waited >= CatchUpTimeout) ||
		waited >= LockedKeysTimeout
	unresponsive := len(s.unacked) > 0 && now-s.ackedAt >= ResendAfter
	maySeal := s.responded && !s.progress.Unsealable
	switch {
	case s.progress.Unsealable && (s.phase == sealed || waited >= LockedKeysTimeout):
		s.abort("a key is locked by a transaction whose node is down", now)
	case s.phase == copying && maySeal && (nearlyDone || backlog > ThrottleBacklog && !unresponsive):
		s.phase, s.sealedAt, s.nextRequestAt = sealed, now, now
		s.emit(Seal{})
	case s.phase == sealed && !nearlyDone && remaining > 0 && (backlog <= ThrottleBacklog/2 || unresponsive):
		s.phase = copying
		s.emit(Unseal{})
	case backlog > MaxBacklog:
		s.abort("the target cannot keep up with writes", now)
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

// requestChunk requests the next chunk if the window has room.
func (s *Source) requestChunk(now int64) {
	if (s.phase == copying || s.phase == sealed) && !s.requested && !s.exportDone && now >= s.nextRequestAt &&
		len(s.unacked) < Window && s.bytes < WindowBytes {
		s.requested = true
		s.emit(ExportChunk{s.initial.MoveID, ChunkBytes})
	}
}

// Frame handles a frame from the target.
func (s *Source) Frame(f *Frame, now int64) []Action {
	if f.Move != s.initial.MoveID || s.phase == aborting || s.phase == finished {
		return nil
	}
	s.responded = true
	switch f.Kind {
	case FrameRefuse:
		s.abort(fmt.Sprintf("the target refused: %.*q", MaxReason, f.Body), now)
	case FrameAck:
		s.handleAck(f.Seq, now)
	case FrameReady:
		s.handleAck(f.Seq, now)
		s.resend(now)
	}
	s.requestChunk(now)
	return s.takeActions()
}

// handleAck discards the chunks before seq. Once the last chunk of the export has been acknowledged, it proposes the
// cutover.
func (s *Source) handleAck(seq uint64, now int64) {
	if seq <= s.base || seq > s.next {
		return // The acknowledgement is late or invalid.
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

// Reconnected must be called when the link to the target is restored, because chunks in flight may have been lost.
func (s *Source) Reconnected(now int64) []Action {
	if s.phase == copying || s.phase == sealed {
		s.resend(now)
	}
	return s.takeActions()
}

// Suspected must be called when the target is suspected of being down. If the shard is sealed, it aborts the move, so
// that blocked clients do not have to wait for the target.
func (s *Source) Suspected(now int64) []Action {
	if s.phase == sealed || s.phase == deciding {
		s.abort("the target is suspected of being down", now)
	}
	return s.takeActions()
}

// Tick must be called every few milliseconds. backlog is the current value of engine.Progress.PendingBytes.
func (s *Source) Tick(now int64, backlog int) []Action {
	s.progress.PendingBytes = backlog
	switch s.phase {
	case copying, sealed:
		silence := now - s.ackedAt
		if len(s.unacked) > 0 && (silence >= StallTimeout || !s.responded && silence >= FirstResponseTimeout) {
			s.abort("the target is not responding", now)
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
		s.abort("the cutover timed out", now)
	}
	return s.takeActions()
}

// abort proposes to abort the move. A sealed shard stays sealed until the catalog has decided, because the move may
// already have been committed.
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

// Assigned receives the shard's latest assignment, and finishes the move if the catalog has decided it. It does not
// narrow the parent of a split: shardtable.Table.Apply does that, through engine.Engine.Narrow.
func (s *Source) Assigned(assignment topology.Assignment, now int64) []Action {
	if s.phase == finished {
		return nil
	}
	switch OutcomeOf(s.initial, assignment) {
	case Undecided:
		return nil
	case Aborted:
		s.emit(AbortExport{})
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
