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
	// pollsBeforeInDoubt is how many polls may go unanswered because another participant is down, about 3 seconds'
	// worth. After that the saga is marked in doubt, and commands stop waiting for its keys.
	pollsBeforeInDoubt = 15
	// coordinatorTimeout is how long an unprepared participant waits for a coordinator that is unreachable but not
	// down. The participant then aborts, because other calls may be waiting for its keys.
	coordinatorTimeout = 3000
	// outcomeRetention is how long a saga's outcome is remembered after its coordinator is gone. Only time during which
	// all members are present counts.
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

// finish records the outcome of a participant. The caller sets pinned if the coordinator may not know the outcome.
func (s *stripe) finish(ps *Participants, p *participant, outcome state, pinned bool) {
	p.state, p.pinned = outcome, pinned
	p.lastContact = max(p.lastContact, s.now) - reminderInterval // Report the outcome on the next Tick.
	p.ending.Store(true)
	ps.logOutcome(p, outcome == committed)
	if !pinned {
		s.era(ps.coordinatorOf(p.saga)).addEnded(p)
	}
}

// unpin records that the coordinator knows the outcome, so that the participant can be forgotten with the given era.
func (s *stripe) unpin(ps *Participants, p *participant, era uint32) {
	if p.pinned {
		p.era, p.pinned = era, false
		s.era(ps.coordinatorOf(p.saga)).addEnded(p)
	}
}

// refuse ensures that neither this attempt nor an earlier one will ever commit on this node. It returns the participant
// whose branches must be ended as a result, or nil.
func (s *stripe) refuse(ps *Participants, req *engine.SagaRequest, pinned bool) (previous *participant) {
	p := s.live[req.Saga]
	if p != nil && !p.ended() {
		previous = p
	}
	if p == nil || p.attempt != req.Attempt {
		p = newParticipant(req)
		s.live[req.Saga] = p
	}
	p.era = req.Era
	s.finish(ps, p, aborted, pinned)
	p.ending.Store(previous == p)
	return previous
}

// handleVoteRequest responds to another participant that has lost contact with the coordinator.
func (ps *Participants) handleVoteRequest(s *stripe, req *engine.SagaRequest) {
	vote := engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: req.Saga, Attempt: req.Attempt, From: ps.host.Self()}
	var previous *participant
	s.mu.Lock()
	switch p := s.find(req); {
	case p != nil && p.attempt > req.Attempt:
	case p != nil && p.attempt == req.Attempt && p.ended():
		if p.state == committed { // All participants must have prepared, so no further votes are needed.
			vote.Kind, vote.NoResponse, vote.RetainOutcome = engine.RequestCommit, true, true
		}
	case p != nil && p.attempt == req.Attempt && p.state == idle && p.prepared:
		p.votedYes, vote.Kind = true, engine.RequestVoteYes
	case p != nil && p.attempt == req.Attempt && p.confirming(): // The other participant will ask again.
		s.mu.Unlock()
		return
	case p != nil && p.dispatching:
		p.abortRequested = true
	default:
		previous = s.refuse(ps, req, true)
	}
	s.mu.Unlock()
	if previous != nil {
		ps.endBranches(previous, engine.TaskAbort, req.Now)
	}
	ps.host.SendQuery(req.From, &vote)
}

// handleVote processes the vote of another participant.
func (ps *Participants) handleVote(s *stripe, req *engine.SagaRequest) {
	s.mu.Lock()
	p := s.live[req.Saga]
	if p == nil || p.attempt != req.Attempt || p.ended() || !p.votedYes {
		s.mu.Unlock()
		return
	}
	if req.Kind == engine.RequestVoteYes {
		p.undecided = slices.DeleteFunc(p.undecided, func(q topology.IncarnationID) bool {
			successor, _ := ps.host.Successor(q)
			return q == req.From || successor == req.From
		})
	}
	kind, decided := p.decide(req.Kind == engine.RequestVoteNo)
	if decided {
		s.finish(ps, p, p.state, true)
	}
	s.mu.Unlock()
	if decided {
		ps.endBranches(p, kind, req.Now)
	}
}

// decide determines the outcome from the votes so far, and reports whether they suffice.
func (p *participant) decide(votedNo bool) (kind engine.TaskKind, decided bool) {
	switch {
	case votedNo:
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
func (ps *Participants) Tick(now int64) {
	if ps.suspended.Load() {
		return
	}
	missing := ps.host.AnyMemberMissing()
	for i := range ps.stripes {
		s := &ps.stripes[i]
		for _, id := range s.overdue(now, missing) {
			ps.checkUnresponsive(s, id, now)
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
func (ps *Participants) checkUnresponsive(s *stripe, id engine.SagaID, now int64) {
	s.mu.Lock()
	p := s.live[id]
	if p == nil || p.dispatching {
		s.mu.Unlock()
		return
	}
	elapsed, coordinator := now-p.lastContact, ps.coordinatorOf(id)
	status := ps.host.Status(coordinator)
	gone := status == Gone
	if p.coordinatorFailed && status < Down {
		status = Unreachable
	}
	switch {
	case p.ended() && elapsed >= outcomeRetention && (gone || p.coordinatorFailed && p.pinned):
		// Forget the outcome only if all members have been present for a while, because a member that is missing or has
		// just returned may still ask for it.
		if p.lastContact = now; now-s.allPresentSince >= outcomeRetention {
			s.forget(p)
		}
		if gone {
			delete(s.eras, coordinator) // That incarnation will start no further eras.
		}
	case p.votedYes && !p.ended(): // After a yes vote, only the participants can decide the outcome.
		ps.resolve(s, p, coordinator, now)
		return
	case status == Up && elapsed >= reminderInterval:
		p.lastContact = now
		resp := p.reminder()
		s.mu.Unlock()
		ps.host.SendResponse(resp)
		return
	case p.ended(), status == Up, p.confirming():
	case status >= Down, p.prepared && p.state == idle, elapsed >= coordinatorTimeout:
		ps.resolve(s, p, coordinator, now)
		return
	}
	s.mu.Unlock()
}

// reminder returns the response to repeat to the coordinator.
func (p *participant) reminder() *engine.SagaResponse {
	switch {
	case p.ended():
		return p.outcome()
	case p.state == running: // The shards themselves report which locks the saga is waiting for.
		return &engine.SagaResponse{Kind: engine.ResponseWaiting, Saga: p.saga, Attempt: p.attempt}
	}
	return p.response.Clone()
}

// resolve decides without the coordinator: an unprepared participant aborts, and a prepared one polls the others. The
// caller must hold s.mu, which resolve releases.
func (ps *Participants) resolve(s *stripe, p *participant, coordinator topology.IncarnationID, now int64) {
	if !p.prepared || p.state == running {
		s.finish(ps, p, aborted, true)
		s.mu.Unlock()
		ps.endBranches(p, engine.TaskAbort, now)
		return
	}
	self := ps.host.Self()
	p.votedYes, p.lastContact = true, now
	p.undecided = slices.DeleteFunc(p.undecided, func(q topology.IncarnationID) bool {
		successor, status := ps.host.Successor(q)
		p.assumedYes = p.assumedYes || successor != self && status == Gone
		return successor == self || status == Gone
	})
	// The participant on the coordinator's node prepared first, and aborts only if another participant has voted no or
	// is lost. Its vote is therefore known to be yes once all others have actually voted yes.
	if !p.assumedYes && len(p.undecided) == 1 && p.undecided[0] == coordinator && ps.anyHasStatus(Down, p.undecided) {
		p.undecided = p.undecided[:0]
	}
	kind, decided := p.decide(false)
	if decided {
		s.finish(ps, p, p.state, true)
	}
	voters, req := slices.Clone(p.undecided),
		engine.SagaRequest{Kind: engine.RequestQueryVote, Saga: p.saga, Attempt: p.attempt, From: self}
	var inDoubt []engine.Work
	if partitioned := ps.anyHasStatus(Partitioned, voters); !decided && (partitioned || ps.anyHasStatus(Down, voters)) {
		if partitioned { // A node counts as partitioned only after a timeout, so do not wait for it again.
			p.unansweredPolls = max(p.unansweredPolls, pollsBeforeInDoubt-1)
		}
		if p.unansweredPolls++; p.unansweredPolls == pollsBeforeInDoubt {
			inDoubt = slices.Clone(p.branches)
		}
	}
	s.mu.Unlock()
	if decided {
		ps.endBranches(p, kind, now)
		return
	}
	for _, w := range inDoubt {
		ps.host.Do(&engine.Task{Kind: engine.TaskInDoubt, Saga: req.Saga, Attempt: req.Attempt, Now: now, Work: w})
	}
	for _, q := range voters {
		reqCopy := req
		ps.host.SendQuery(q, &reqCopy)
	}
}

// anyHasStatus reports whether the successor of any of the incarnations has the given status.
func (ps *Participants) anyHasStatus(status Status, incarnations []topology.IncarnationID) bool {
	return slices.ContainsFunc(incarnations, func(p topology.IncarnationID) bool {
		_, got := ps.host.Successor(p)
		return got == status
	})
}
