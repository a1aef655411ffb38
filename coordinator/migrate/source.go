package migrate

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/engine"
)

// Source is the end of a move at the node that owns the shard.
type Source struct {
	shard int
	begun directory.Assignment
	phase phase
	out   []Action

	exporting
	window

	sealedAt  int64
	proposeAt int64
	why       string // why the move was given up
}

// exporting is how far the source has exported the shard.
type exporting struct {
	requested     bool  // an ExportChunk is under way
	nextRequestAt int64 // earliest time for the next one
	scanIdleSince int64 // since when the walk has stopped: it has ended, or sagas hold the rest
	last          bool  // the last chunk was exported
	progress      engine.Progress
}

// window has the chunks that were sent and not acknowledged.
type window struct {
	next    uint64   // number of the next chunk
	base    uint64   // of the oldest one in unacked
	unacked [][]byte // from base on
	bytes   int      // of unacked
	sentAt  int64    // when all of unacked was sent again, or all was acknowledged
	heardAt int64    // time of the last acknowledgement of new chunks
}

// phase is how far a Source has come.
type phase uint8

const (
	copying  phase = iota // the shard serves
	sealed                // the rest is on its way
	deciding              // the target has all
	aborting              // it is to end, once the catalog says so
	over
)

var phaseNames = [...]string{"copying", "sealed", "deciding", "aborting", "over"}

// NewSource returns the source of the move that the shard's assignment names. Times are
// of a monotonic clock, in milliseconds.
func NewSource(shard int, assigned directory.Assignment, now int64) *Source {
	return &Source{
		shard: shard, begun: assigned,
		exporting: exporting{scanIdleSince: math.MaxInt64}, window: window{sentAt: now, heardAt: now},
	}
}

// Begin starts the move.
func (s *Source) Begin(now int64) []Action {
	s.do(BeginExport{s.begun.MoveID})
	s.requestChunk(now)
	return s.take()
}

// Over tells whether the move has ended, and there will be no more actions.
func (s *Source) Over() bool { return s.phase == over }

// Move returns the move's identity.
func (s *Source) Move() uint64 { return s.begun.MoveID }

// Status describes how far a move has come.
type Status struct {
	Shard int
	Move  uint64
	To    directory.MemberNumber
	Phase string
	Why   string // why the move was given up
	engine.Progress
	Unacked int // chunks on their way
}

// Status returns how far the move has come.
func (s *Source) Status() Status {
	return Status{s.shard, s.begun.MoveID, s.begun.MoveTarget, phaseNames[s.phase], s.why, s.progress, len(s.unacked)}
}

// Chunk takes the results of engine.ExportChunk, and the progress after it.
func (s *Source) Chunk(chunk []byte, done bool, err error, p engine.Progress, now int64) []Action {
	s.requested, s.progress = false, p
	if s.phase != copying && s.phase != sealed {
		return nil
	}
	switch {
	case err != nil:
		s.giveUp(err.Error(), now)
		return s.take()
	case chunk == nil:
		s.nextRequestAt = now + PollEvery
	default:
		s.push(chunk, now)
	}
	s.last = done
	if s.scanIdleSince = min(s.scanIdleSince, now); chunk != nil && p.Remaining > 0 {
		s.scanIdleSince = math.MaxInt64
	}
	s.weigh(now)
	s.requestChunk(now)
	return s.take()
}

// weigh seals the shard when little is left, or when changes come faster than they are sent. In the latter case
// the shard serves again once half of them are sent, or if the target is silent.
func (s *Source) weigh(now int64) {
	left, behind, waited := s.progress.Remaining, s.progress.PendingBytes, now-s.scanIdleSince
	over := left == 0 && (behind <= SealBelow || waited >= CatchUpTimeout) || waited >= LockedKeysTimeout
	silent := len(s.unacked) > 0 && now-s.heardAt >= ResendAfter
	switch {
	case s.phase == copying && (over || behind > MaxBehind && !silent):
		s.phase, s.sealedAt, s.nextRequestAt = sealed, now, now
		s.do(Seal{})
	case s.phase == sealed && !over && left > 0 && (behind <= MaxBehind/2 || silent):
		s.phase = copying
		s.do(Resume{})
	case behind > MaxWaiting:
		s.giveUp("the target takes too little of what changes", now)
	}
}

func (s *Source) push(chunk []byte, now int64) {
	if len(s.unacked) == 0 {
		s.sentAt, s.heardAt = now, now
	}
	s.unacked = append(s.unacked, chunk)
	s.bytes += len(chunk)
	s.send(s.next, chunk)
	s.next++
}

func (s *Source) send(seq uint64, chunk []byte) {
	s.do(Send{Frame{Kind: FrameChunk, Shard: uint16(s.shard), Move: s.begun.MoveID, Seq: seq, Body: chunk}})
}

// ask asks for the next chunk if the window has room.
func (s *Source) requestChunk(now int64) {
	if (s.phase == copying || s.phase == sealed) && !s.requested && !s.last && now >= s.nextRequestAt &&
		len(s.unacked) < Window && s.bytes < WindowBytes {
		s.requested = true
		s.do(ExportChunk{s.begun.MoveID, ChunkBytes})
	}
}

// Frame takes a frame from the target.
func (s *Source) Frame(f *Frame, now int64) []Action {
	if f.Move != s.begun.MoveID || s.phase == aborting || s.phase == over {
		return nil
	}
	switch f.Kind {
	case FrameRefuse:
		s.giveUp(fmt.Sprintf("the target refuses: %.*q", MaxReason, f.Body), now)
	case FrameAck:
		s.acknowledged(f.Seq, now)
	case FrameReady:
		s.acknowledged(f.Seq, now)
		s.resend(now)
	}
	s.requestChunk(now)
	return s.take()
}

// acknowledged forgets the chunks before seq.
func (s *Source) acknowledged(seq uint64, now int64) {
	if seq <= s.base || seq > s.next {
		return // late, or not ours
	}
	for ; s.base < seq; s.base++ {
		s.bytes -= len(s.unacked[0])
		s.unacked[0] = nil
		s.unacked = s.unacked[1:]
	}
	s.heardAt, s.sentAt = now, now
	if s.last && s.base == s.next {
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
func (s *Source) Linked(now int64) []Action {
	if s.phase == copying || s.phase == sealed {
		s.resend(now)
	}
	return s.take()
}

// Suspected is to be called when the target is suspected to be down, so that clients who wait at the seal do not
// wait for it.
func (s *Source) Suspected(now int64) []Action {
	if s.phase == sealed || s.phase == deciding {
		s.giveUp("the target is taken to be down", now)
	}
	return s.take()
}

// Tick is to be called every few milliseconds. behind is the present engine.Progress.Behind.
func (s *Source) Tick(now int64, behind int) []Action {
	s.progress.PendingBytes = behind
	switch s.phase {
	case copying, sealed:
		if len(s.unacked) > 0 && now-s.heardAt >= StallTimeout {
			s.giveUp("the target does not answer", now)
			break
		}
		if len(s.unacked) > 0 && now-s.sentAt >= ResendAfter {
			s.resend(now)
		}
		if s.next > 0 {
			s.weigh(now)
		}
		s.requestChunk(now)
	case deciding, aborting:
		if now >= s.proposeAt {
			s.propose(now)
		}
	}
	if (s.phase == sealed || s.phase == deciding) && now-s.sealedAt >= SealTimeout {
		s.giveUp("sealed for too long", now)
	}
	return s.take()
}

// giveUp proposes to abort the move. The shard stays sealed until the catalog has decided, as the move may have been
// committed.
func (s *Source) giveUp(why string, now int64) {
	s.phase, s.why = aborting, why
	s.unacked, s.bytes = nil, 0
	s.propose(now)
}

func (s *Source) propose(now int64) {
	s.proposeAt = now + ProposeEvery
	if s.phase == deciding {
		s.do(ProposeCommit{s.begun.MoveID})
	} else {
		s.do(ProposeAbort{s.begun.MoveID, s.why})
	}
}

// Assigned takes the shard's newest assignment.
func (s *Source) Assigned(p directory.Assignment, now int64) []Action {
	if s.phase == over {
		return nil
	}
	switch Judge(s.begun, p) {
	case Undecided:
		return nil
	case Aborted:
		s.do(Unseal{})
	case Committed, Exchanged, Void:
		s.do(Drop{})
	}
	s.phase, s.unacked, s.bytes = over, nil, 0
	return s.take()
}

func (s *Source) do(a Action) { s.out = append(s.out, a) }

func (s *Source) take() []Action {
	out := s.out
	s.out = nil
	return out
}
