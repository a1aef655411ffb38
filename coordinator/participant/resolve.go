package participant

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Times in milliseconds.
const (
	// remindAfter is how long a participant waits for its coordinator before it says again
	// what it has to say.
	reminderInterval = 1000
	// resolveAfter is how long a prepared participant's coordinator is out of reach before
	// the others are asked, and again between two questions.
	resolveInterval = 200
	// doubtAfter is how often others are asked before nobody is to wait for the saga's keys any more, as
	// one of them is down: about 3 seconds.
	pollsBeforeInDoubt = 15
	// patience is how long a coordinator is out of reach, though not down, before one that is
	// not prepared aborts: others wait for its keys.
	coordinatorTimeout = 3000
	// keptAfter is how long it is known how a saga has ended whose coordinator is gone, while everybody
	// is there who may ask.
	outcomeRetention = 10 * 60 * 1000
	// longestTick is how much of the time between two Ticks counts. If the clock shows more it was set, or this node stood still and could not be asked.
	maxTickGap = 30_000
)

func (s *stripe) era(p topology.IncarnationID) *eraState {
	e := s.eras[p]
	if e == nil {
		e = &eraState{}
		s.eras[p] = e
	}
	return e
}

func (s *stripe) forget(p *participant) {
	if s.live[p.saga] == p {
		delete(s.live, p.saga)
	}
	p.recycle()
}

// finish notes how a participant has ended, which is pinned if its coordinator has not said so.
func (s *stripe) finish(n *Participants, p *participant, how state, pinned bool) {
	p.state, p.pinned = how, pinned
	p.lastContact = max(p.lastContact, s.now) - reminderInterval // it is told with the next Tick
	p.ending.Store(true)
	n.logOutcome(p, how == committed)
	if !pinned {
		s.era(n.coordinatorOf(p.saga)).addEnded(p)
	}
}

// know notes that the coordinator knows how a participant has ended.
func (s *stripe) unpin(n *Participants, p *participant, era uint32) {
	if p.pinned {
		p.era, p.pinned = era, false
		s.era(n.coordinatorOf(p.saga)).addEnded(p)
	}
}

// refuse sees to it that an attempt, and none before it, is ever done here. It returns the
// participant that is to be ended for that, if there is one.
func (s *stripe) refuse(n *Participants, o *engine.SagaRequest, pinned bool) (previous *participant) {
	p := s.live[o.Saga]
	if p != nil && !p.ended() {
		previous = p
	}
	if p == nil || p.attempt != o.Attempt {
		p = newParticipant(o)
		s.live[o.Saga] = p
	}
	p.era = o.Era
	s.finish(n, p, aborted, pinned)
	p.ending.Store(previous == p)
	return previous
}

// asked answers another participant of a saga whose coordinator does not answer it.
func (n *Participants) handleVoteRequest(s *stripe, o *engine.SagaRequest) {
	vote := engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: o.Saga, Attempt: o.Attempt, From: n.host.Self()}
	var previous *participant
	s.mu.Lock()
	switch p := s.find(o); {
	case p != nil && p.attempt > o.Attempt:
	case p != nil && p.attempt == o.Attempt && p.ended():
		if p.state == committed { // so all were prepared, and nobody else need be asked
			vote.Kind, vote.NoResponse, vote.RetainOutcome = engine.RequestCommit, true, true
		}
	case p != nil && p.attempt == o.Attempt && p.state == idle && p.prepared:
		p.votedYes, vote.Kind = true, engine.RequestVoteYes
	case p != nil && p.attempt == o.Attempt && p.confirming(): // the other one asks again
		s.mu.Unlock()
		return
	case p != nil && p.dispatching:
		p.abortRequested = true
	default:
		previous = s.refuse(n, o, true)
	}
	s.mu.Unlock()
	if previous != nil {
		n.endBranches(previous, engine.TaskAbort, o.Now)
	}
	n.host.SendQuery(o.From, &vote)
}

// voted takes the answer of another participant.
func (n *Participants) handleVote(s *stripe, o *engine.SagaRequest) {
	s.mu.Lock()
	p := s.live[o.Saga]
	if p == nil || p.attempt != o.Attempt || p.ended() || !p.votedYes {
		s.mu.Unlock()
		return
	}
	if o.Kind == engine.RequestVoteYes {
		p.undecided = slices.DeleteFunc(p.undecided, func(q topology.IncarnationID) bool {
			successor, _ := n.host.Successor(q)
			return q == o.From || successor == o.From
		})
	}
	how, decided := p.decide(o.Kind == engine.RequestVoteNo)
	if decided {
		s.finish(n, p, p.state, true)
	}
	s.mu.Unlock()
	if decided {
		n.endBranches(p, how, o.Now)
	}
}

// decide tells how the participants have decided, if that is known.
func (p *participant) decide(no bool) (how engine.TaskKind, decided bool) {
	switch {
	case no:
		p.state = aborted
		return engine.TaskAbort, true
	case len(p.undecided) == 0:
		p.state = committed
		return engine.TaskCommit, true
	}
	return 0, false
}

// Tick looks after participants whose coordinators are silent. It is to be called about every
// 100 ms, with this node's time in Unix milliseconds.
func (n *Participants) Tick(now int64) {
	if n.suspended.Load() {
		return
	}
	missing := n.host.AnyMemberMissing()
	for i := range n.stripes {
		s := &n.stripes[i]
		for _, id := range s.overdue(now, missing) {
			n.checkSilent(s, id, now)
		}
		s.expireRecovered(now)
	}
}

// silent returns the sagas that a participant has waited for, in their order.
func (s *stripe) overdue(now int64, missing bool) (ids []engine.SagaID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	skipped := int64(0)
	if s.now != 0 {
		skipped = max(now-s.now-maxTickGap, 0)
	}
	if s.now, s.allPresentSince = now, s.allPresentSince+skipped; missing || s.allPresentSince > now {
		s.allPresentSince = now
	}
	for id, p := range s.live {
		p.lastContact = min(p.lastContact+skipped, now) // else the clock was set back
		threshold := int64(resolveInterval)
		if p.ended() && !p.pinned {
			threshold = outcomeRetention
		}
		if now-p.lastContact >= threshold && !p.dispatching {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// remind does what is due for a participant that has heard nothing for a while.
func (n *Participants) checkSilent(s *stripe, id engine.SagaID, now int64) {
	s.mu.Lock()
	p := s.live[id]
	if p == nil || p.dispatching {
		s.mu.Unlock()
		return
	}
	silence, coordinator := now-p.lastContact, n.coordinatorOf(id)
	status := n.host.Status(coordinator)
	gone := status == Gone
	if p.coordinatorFailed && status < Down {
		status = Unreachable
	}
	switch {
	case p.ended() && silence >= outcomeRetention && (gone || p.coordinatorFailed && p.pinned):
		if p.lastContact = now; now-s.allPresentSince >= outcomeRetention { // else who is missing may ask, or who has just come back
			s.forget(p)
		}
		if gone {
			delete(s.eras, coordinator) // which have no next
		}
	case p.votedYes && !p.ended(): // it has left the decision to the others, for good
		n.resolve(s, p, coordinator, now)
		return
	case status == Up && silence >= reminderInterval:
		p.lastContact = now
		a := p.reminder()
		s.mu.Unlock()
		n.host.SendResponse(a)
		return
	case p.ended(), status == Up, p.confirming():
	case status >= Down, p.prepared && p.state == idle, silence >= coordinatorTimeout:
		n.resolve(s, p, coordinator, now)
		return
	}
	s.mu.Unlock()
}

// says returns what the coordinator is to hear again.
func (p *participant) reminder() *engine.SagaResponse {
	switch {
	case p.ended():
		return p.outcome()
	case p.state == running: // its shards tell what it waits for
		return &engine.SagaResponse{Kind: engine.ResponseWaiting, Saga: p.saga, Attempt: p.attempt}
	}
	return p.response.Clone()
}

// resolve ends a participant without its coordinator: it aborts, or asks the others. s.mu is
// held, and given back.
func (n *Participants) resolve(s *stripe, p *participant, coordinator topology.IncarnationID, now int64) {
	if !p.prepared || p.state == running {
		s.finish(n, p, aborted, true)
		s.mu.Unlock()
		n.endBranches(p, engine.TaskAbort, now)
		return
	}
	self := n.host.Self()
	p.votedYes, p.lastContact = true, now
	p.undecided = slices.DeleteFunc(p.undecided, func(q topology.IncarnationID) bool {
		successor, status := n.host.Successor(q)
		p.assumedYes = p.assumedYes || successor != self && status == Gone
		return successor == self || status == Gone
	})
	// The participant on the coordinator's node prepared first, and aborts only if another one has said No or is lost.
	// So its vote is known to be Yes once all others have really said Yes.
	if !p.assumedYes && len(p.undecided) == 1 && p.undecided[0] == coordinator && n.anyHasStatus(Down, p.undecided) {
		p.undecided = p.undecided[:0]
	}
	how, decided := p.decide(false)
	if decided {
		s.finish(n, p, p.state, true)
	}
	ask, o := slices.Clone(p.undecided), engine.SagaRequest{Kind: engine.RequestQueryVote, Saga: p.saga, Attempt: p.attempt, From: self}
	var doubt []engine.Work
	if cut := n.anyHasStatus(Partitioned, ask); !decided && (cut || n.anyHasStatus(Down, ask)) {
		if cut { // it has been waited for already
			p.unansweredPolls = max(p.unansweredPolls, pollsBeforeInDoubt-1)
		}
		if p.unansweredPolls++; p.unansweredPolls == pollsBeforeInDoubt {
			doubt = slices.Clone(p.branches)
		}
	}
	s.mu.Unlock()
	if decided {
		n.endBranches(p, how, now)
		return
	}
	for _, w := range doubt {
		n.host.Do(&engine.Task{Kind: engine.TaskInDoubt, Saga: o.Saga, Attempt: o.Attempt, Now: now, Work: w})
	}
	for _, q := range ask {
		own := o
		n.host.SendQuery(q, &own)
	}
}

// anyIs tells whether one of those who answer for these processes has this standing.
func (n *Participants) anyHasStatus(status Status, incarnations []topology.IncarnationID) bool {
	return slices.ContainsFunc(incarnations, func(p topology.IncarnationID) bool {
		_, got := n.host.Successor(p)
		return got == status
	})
}
