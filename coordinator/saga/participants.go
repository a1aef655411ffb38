package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// participantState is a coordinator's state for one participant.
type participantState struct {
	member      topology.MemberNumber
	incarnation topology.IncarnationID
	// heldFor is the incarnation that has yet to acknowledge retaining the outcome, or 0. See participant.Eras.Hold.
	heldFor        topology.IncarnationID
	round          uint32
	kind           engine.RequestKind // the kind of the latest request
	mayHaveArrived bool               // A request may have reached the participant.
	prepareSent    bool
	waiting        bool // The latest request is unanswered.
	idleSinceTick  bool // Nothing has been sent since the last tick.
	waitsForLocks  bool
	wrote          bool
	stepsSent      bool // A run request was sent to it and did not get an immediate response.
	lost           bool // It became unreachable before the attempt was decided.

	// The replies of the latest round.
	out  []byte
	ends []int // where each reply ends in out
}

// participantList holds the participants of an attempt, in order of first use.
type participantList []participantState

// indexOfMember returns the index of the participant on a member, or -1 if there is none.
func (list participantList) indexOfMember(n topology.MemberNumber) int {
	for i := range list {
		if list[i].member == n {
			return i
		}
	}
	return -1
}

// indexOfIncarnation returns the index of the participant that runs in the given incarnation, or else of one that has
// that incarnation as its successor (see topology.Topology.Successor). It returns -1 if there is none.
func (list participantList) indexOfIncarnation(p topology.IncarnationID, e *Env) int {
	if i := slices.IndexFunc(list, func(part participantState) bool { return part.incarnation == p }); i >= 0 {
		return i
	}
	topo := e.topology()
	return slices.IndexFunc(list, func(part participantState) bool {
		m, successor := topo.Successor(part.incarnation)
		return m != nil && successor == p
	})
}

// mayHaveVoted reports whether a participant on another node may have voted to commit and may still act on that vote.
// Even a participant that is down and has no disk counts, because its process may be alive behind a partition.
func (list participantList) mayHaveVoted(topo *topology.Topology) bool {
	return slices.ContainsFunc(list, func(p participantState) bool {
		m, _ := topo.Successor(p.incarnation)
		return p.prepareSent && p.mayHaveArrived && m != nil && m.Number != topo.Self
	})
}

// anyRemote reports whether any participant is on a member other than self.
func (list participantList) anyRemote(self topology.MemberNumber) bool {
	return slices.ContainsFunc(list, func(p participantState) bool { return p.member != self })
}

// awaitsReachable reports whether a reachable participant has yet to respond.
func (list participantList) awaitsReachable() bool {
	return slices.ContainsFunc(list, func(p participantState) bool { return p.waiting && p.heldFor == 0 })
}

// releaseEraHold releases the participant's hold on the given era, if it has one. See participant.Eras.Hold.
func (p *participantState) releaseEraHold(e *Env, era uint32) {
	if p.heldFor != 0 {
		e.Eras.Release(p.heldFor, era)
		p.heldFor = 0
	}
}

// coordinatorBuffers holds the memory that a coordinator reuses for its next call.
type coordinatorBuffers struct {
	planRun run
	request engine.SagaRequest
	work    []int32 // for each shard, its 1-based index in the request's Work, or 0
	starts  []int32 // for each element of Work, the number of replies that precede it
	replies []byte  // the replies of the current round
	ends    []int   // their end offsets
}

// Memory returns the approximate capacity of the reply buffers in bytes.
func (b *coordinatorBuffers) Memory() int {
	return cap(b.replies) + cap(b.planRun.out.Buf) + cap(b.planRun.tx.scratch.Buf)
}

// saveReplies copies the replies out of a response. The copies stay valid until the next round.
func (b *coordinatorBuffers) saveReplies(resp *engine.SagaResponse) (out []byte, ends []int) {
	n, k := len(b.replies), len(b.ends)
	b.replies, b.ends = append(b.replies, resp.Out...), append(b.ends, resp.Ends...)
	return b.replies[n:len(b.replies):len(b.replies)], b.ends[k:len(b.ends):len(b.ends)]
}

// indexToAbort returns the index of the member's participant if it still needs an abort request: an earlier request may
// have reached it, and it has not been told to abort. Otherwise indexToAbort returns -1.
func (list participantList) indexToAbort(to topology.MemberNumber) int {
	if i := list.indexOfMember(to); i >= 0 && list[i].mayHaveArrived && list[i].kind != engine.RequestAbort {
		return i
	}
	return -1
}
