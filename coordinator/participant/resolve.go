package participant

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Times in milliseconds.
const (
	// reminderInterval is how long a participant waits for its coordinator before it repeats its response.
	reminderInterval = 1000
	// resolveInterval is how long a prepared participant's coordinator must be unreachable before the participant polls
	// the others. It is also the time between polls.
	resolveInterval = 200
	// pollsBeforeInDoubt is the number of polls, about 3 seconds' worth, after which commands stop waiting for the
	// saga's keys because another participant is down.
	pollsBeforeInDoubt = 15
	// coordinatorTimeout is how long an unprepared participant waits for a coordinator that is unreachable but not
	// down. It then aborts, because other calls are waiting for its keys.
	coordinatorTimeout = 3000
	// outcomeRetention is how long the outcome of a saga whose coordinator is gone is remembered while all members are
	// present.
	outcomeRetention = 10 * 60 * 1000
	// maxTickGap limits how much of the time between two Ticks counts toward timeouts. A longer gap means that the
	// clock jumped, or that this node was paused and could not be polled.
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

// finish records the outcome of a participant. The caller pins it if the coordinator may not know the outcome.
func (s *stripe) finish(n *Participants, p *participant, how state, pinned bool) {
	p.state, p.pinned = how, pinned
	p.lastContact = max(p.lastContact, s.now) - reminderInterval // Report the outcome on the next Tick.
	p.ending.Store(true)
	n.logOutcome(p, how == committed)
	if !pinned {
		s.era(n.coordinatorOf(p.saga)).addEnded(p)
	}
}

// unpin records that the coordinator knows the participant's outcome, so that it can be forgotten with the given era.
func (s *stripe) unpin(n *Participants, p *participant, era uint32) {
	if p.pinned {
		p.era, p.pinned = era, false
		s.era(n.coordinatorOf(p.saga)).addEnded(p)
	}
}

// refuse ensures that neither this attempt nor an earlier one will ever commit on this node. It returns the participant
// whose branches must be ended as a result, or nil.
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

// handleVoteRequest responds to another participant that has lost contact with the coordinator.
func (n *Participants) handleVoteRequest(s *stripe, o *engine.SagaRequest) {
	vote := engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: o.Saga, Attempt: o.Attempt, From: n.host.Self()}
	var previous *participant
	s.mu.Lock()
	switch p := s.find(o); {
	case p != nil && p.attempt > o.Attempt:
	case p != nil && p.attempt == o.Attempt && p.ended():
		if p.state == committed { // All participants must have prepared, so no further votes are needed.
			vote.Kind, vote.NoResponse, vote.RetainOutcome = engine.RequestCommit, true, true
		}
	case p != nil && p.attempt == o.Attempt && p.state == idle && p.prepared:
		p.votedYes, vote.Kind = true, engine.RequestVoteYes
	case p != nil && p.attempt == o.Attempt && p.confirming(): // The other participant will ask again.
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

// handleVote processes the vote of another participant.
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

// decide determines the outcome from the votes so far, and reports whether they suffice.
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

// Tick handles participants whose coordinators are unresponsive. It must be called about every 100 ms, with this node's
// time in Unix milliseconds.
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

// overdue returns the sagas, oldest first, whose participants have not heard from their coordinators for too long.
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
		p.lastContact = min(p.lastContact+skipped, now) // The minimum guards against a clock that was set back.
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

// checkUnresponsive handles a participant that has not heard from its coordinator for a while. It reminds the
// coordinator, resolves the saga without it, or forgets the outcome.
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
		// Forget the outcome only if all members have been present for a while, because one that is missing or has just
		// returned may still ask for it.
		if p.lastContact = now; now-s.allPresentSince >= outcomeRetention {
			s.forget(p)
		}
		if gone {
			delete(s.eras, coordinator) // That incarnation will start no further eras.
		}
	case p.votedYes && !p.ended(): // Once it has voted yes, only the participants can decide.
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

// reminder returns the response to repeat to the coordinator.
func (p *participant) reminder() *engine.SagaResponse {
	switch {
	case p.ended():
		return p.outcome()
	case p.state == running: // Its shards report what it is waiting for.
		return &engine.SagaResponse{Kind: engine.ResponseWaiting, Saga: p.saga, Attempt: p.attempt}
	}
	return p.response.Clone()
}

// resolve decides without the coordinator: an unprepared participant aborts, and a prepared one polls the others. The
// caller must hold s.mu, which resolve releases.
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
	// The participant on the coordinator's node prepared first, and aborts only if another one has voted no or is lost.
	// Its vote is therefore known to be yes once all others have actually voted yes.
	if !p.assumedYes && len(p.undecided) == 1 && p.undecided[0] == coordinator && n.anyHasStatus(Down, p.undecided) {
		p.undecided = p.undecided[:0]
	}
	how, decided := p.decide(false)
	if decided {
		s.finish(n, p, p.state, true)
	}
	ask, o := slices.Clone(p.undecided),
		engine.SagaRequest{Kind: engine.RequestQueryVote, Saga: p.saga, Attempt: p.attempt, From: self}
	var doubt []engine.Work
	if cut := n.anyHasStatus(Partitioned, ask); !decided && (cut || n.anyHasStatus(Down, ask)) {
		if cut { // A node counts as partitioned only after a timeout, so do not wait for it again.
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

// anyHasStatus reports whether the successor of any of the incarnations has the given status.
func (n *Participants) anyHasStatus(status Status, incarnations []topology.IncarnationID) bool {
	return slices.ContainsFunc(incarnations, func(p topology.IncarnationID) bool {
		_, got := n.host.Successor(p)
		return got == status
	})
}
