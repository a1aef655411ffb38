package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// link is what a coordinator knows of a participant.
type link struct {
	to             topology.MemberNumber
	incarnation    topology.IncarnationID
	heldFor        topology.IncarnationID // who answers for it, and has not heard yet that it must keep the outcome, see participant.Eras.Owe; 0: nobody
	round          uint32
	kind           engine.RequestKind // of the last order
	mayHaveArrived bool               // one may have arrived
	prepareSent    bool               // it was asked to prepare
	waiting        bool               // it is not answered yet
	idleSinceTick  bool               // since the last tick nothing was sent
	waitsForLocks  bool               // it waits for locks
	wrote          bool
	stepsSent      bool // steps were sent to it, rather than refused by this node
	lost           bool // it became unreachable before the attempt was decided

	// What the last round has answered.
	out  []byte
	ends []int // where each reply ends in out
}

// links are the participants of an attempt, in the order in which they were met.
type links []link

// at returns the index of the participant at a member, -1 if there is none.
func (list links) indexOfMember(n topology.MemberNumber) int {
	for i := range list {
		if list[i].to == n {
			return i
		}
	}
	return -1
}

// from returns the index of the participant for which a process answers, -1 if there is none.
func (list links) indexOfIncarnation(p topology.IncarnationID, e *Env) int {
	if i := slices.IndexFunc(list, func(l link) bool { return l.incarnation == p }); i >= 0 {
		return i
	}
	d := e.topology()
	return slices.IndexFunc(list, func(l link) bool {
		m, as := d.Successor(l.incarnation)
		return m != nil && as == p
	})
}

// promised reports whether a participant on another node may have voted to commit, and may still act on that. This
// includes one that is down and has no disk, because its process may be alive behind a partition.
func (list links) mayHaveVoted(d *topology.Topology) bool {
	return slices.ContainsFunc(list, func(l link) bool {
		m, _ := d.Successor(l.incarnation)
		return l.prepareSent && l.mayHaveArrived && m != nil && m.Number != d.Self
	})
}

// remote tells whether a participant is at another member than self.
func (list links) anyRemote(self topology.MemberNumber) bool {
	return slices.ContainsFunc(list, func(l link) bool { return l.to != self })
}

// awaits tells whether a participant has not answered that can be reached.
func (list links) awaitsReachable() bool {
	return slices.ContainsFunc(list, func(l link) bool { return l.waiting && l.heldFor == 0 })
}

// pay notes that the participant need not be told any more to keep the outcome of a saga of this era.
func (l *link) releaseEraHold(e *Env, era uint32) {
	if l.heldFor != 0 {
		e.Eras.Release(l.heldFor, era)
		l.heldFor = 0
	}
}

// memory is used again by the coordinator's next call.
type coordinatorBuffers struct {
	planRun run
	request engine.SagaRequest
	work    []int32 // by shard: its place in the order's Work, from 1 on
	starts  []int32 // by that place: how many replies come before
	replies []byte  // of this round
	ends    []int   // of them
}

// Memory returns about how many bytes of replies there is room for.
func (m *coordinatorBuffers) Memory() int {
	return cap(m.replies) + cap(m.planRun.out.Buf) + cap(m.planRun.tx.scratch.Buf)
}

// keep returns an answer's replies for as long as they are needed.
func (m *coordinatorBuffers) saveReplies(a *engine.SagaResponse) (out []byte, ends []int) {
	n, k := len(m.replies), len(m.ends)
	m.replies, m.ends = append(m.replies, a.Out...), append(m.ends, a.Ends...)
	return m.replies[n:len(m.replies):len(m.replies)], m.ends[k:len(m.ends):len(m.ends)]
}

// unaborted returns the link to a member whose participant was reached, and not told to abort; -1: there is none.
func (list links) indexToAbort(to topology.MemberNumber) int {
	if i := list.indexOfMember(to); i >= 0 && list[i].mayHaveArrived && list[i].kind != engine.RequestAbort {
		return i
	}
	return -1
}
