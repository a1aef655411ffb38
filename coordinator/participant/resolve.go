package participant

import (
	"slices"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/engine"
)

// Times in milliseconds.
const (
	// remindAfter is how long a participant waits for its coordinator before it says again
	// what it has to say.
	remindAfter = 1000
	// resolveAfter is how long a prepared participant's coordinator is out of reach before
	// the others are asked, and again between two questions.
	resolveAfter = 200
	// doubtAfter is how often others are asked before nobody is to wait for the saga's keys any more, as
	// one of them is down: about 3 seconds.
	doubtAfter = 15
	// patience is how long a coordinator is out of reach, though not down, before one that is
	// not prepared aborts: others wait for its keys.
	coordinatorTimeout = 3000
	// keptAfter is how long it is known how a saga has ended whose coordinator is gone, while everybody
	// is there who may ask.
	keptAfter = 10 * 60 * 1000
	// longestTick is how much of the time between two Ticks counts. If the clock shows more it was set, or this node stood still and could not be asked.
	longestTick = 30_000
)

func (s *stripe) era(p directory.IncarnationID) *era {
	e := s.eras[p]
	if e == nil {
		e = &era{}
		s.eras[p] = e
	}
	return e
}

func (s *stripe) forget(p *participant) {
	if s.live[p.saga] == p {
		delete(s.live, p.saga)
	}
	p.retire()
}

// finish notes how a participant has ended, which is pinned if its coordinator has not said so.
func (s *stripe) finish(n *Participants, p *participant, how state, pinned bool) {
	p.state, p.pinned = how, pinned
	p.heard = max(p.heard, s.now) - remindAfter // it is told with the next Tick
	p.ending.Store(true)
	n.conclude(p, how == committed)
	if !pinned {
		s.era(n.process(p.saga)).list(p)
	}
}

// know notes that the coordinator knows how a participant has ended.
func (s *stripe) know(n *Participants, p *participant, era uint32) {
	if p.pinned {
		p.era, p.pinned = era, false
		s.era(n.process(p.saga)).list(p)
	}
}

// refuse sees to it that an attempt, and none before it, is ever done here. It returns the
// participant that is to be ended for that, if there is one.
func (s *stripe) refuse(n *Participants, o *engine.SagaRequest, pinned bool) (before *participant) {
	p := s.live[o.Saga]
	if p != nil && !p.ended() {
		before = p
	}
	if p == nil || p.attempt != o.Attempt {
		p = newParticipant(o)
		s.live[o.Saga] = p
	}
	p.era = o.Era
	s.finish(n, p, aborted, pinned)
	p.ending.Store(before == p)
	return before
}

// asked answers another participant of a saga whose coordinator does not answer it.
func (n *Participants) handleVoteRequest(s *stripe, o *engine.SagaRequest) {
	vote := engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: o.Saga, Attempt: o.Attempt, From: n.host.Self()}
	var before *participant
	s.mu.Lock()
	switch p := s.find(o); {
	case p != nil && p.attempt > o.Attempt:
	case p != nil && p.attempt == o.Attempt && p.ended():
		if p.state == committed { // so all were prepared, and nobody else need be asked
			vote.Kind, vote.NoResponse, vote.RetainOutcome = engine.RequestCommit, true, true
		}
	case p != nil && p.attempt == o.Attempt && p.state == ran && p.prepared:
		p.bound, vote.Kind = true, engine.RequestVoteYes
	case p != nil && p.attempt == o.Attempt && p.confirming(): // the other one asks again
		s.mu.Unlock()
		return
	case p != nil && p.inside:
		p.doomed = true
	default:
		before = s.refuse(n, o, true)
	}
	s.mu.Unlock()
	if before != nil {
		n.end(before, engine.TaskAbort, o.Now)
	}
	n.host.Ask(o.From, &vote)
}

// voted takes the answer of another participant.
func (n *Participants) voted(s *stripe, o *engine.SagaRequest) {
	s.mu.Lock()
	p := s.live[o.Saga]
	if p == nil || p.attempt != o.Attempt || p.ended() || !p.bound {
		s.mu.Unlock()
		return
	}
	if o.Kind == engine.RequestVoteYes {
		p.undecided = slices.DeleteFunc(p.undecided, func(q directory.IncarnationID) bool {
			heir, _ := n.host.Heir(q)
			return q == o.From || heir == o.From
		})
	}
	how, decided := p.decide(o.Kind == engine.RequestVoteNo)
	if decided {
		s.finish(n, p, p.state, true)
	}
	s.mu.Unlock()
	if decided {
		n.end(p, how, o.Now)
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
	if n.asleep.Load() {
		return
	}
	missing := n.host.Missing()
	for i := range n.stripes {
		s := &n.stripes[i]
		for _, id := range s.silent(now, missing) {
			n.remind(s, id, now)
		}
		s.fade(now)
	}
}

// silent returns the sagas that a participant has waited for, in their order.
func (s *stripe) silent(now int64, missing bool) (ids []engine.SagaID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	skipped := int64(0)
	if s.now != 0 {
		skipped = max(now-s.now-longestTick, 0)
	}
	if s.now, s.all = now, s.all+skipped; missing || s.all > now {
		s.all = now
	}
	for id, p := range s.live {
		p.heard = min(p.heard+skipped, now) // else the clock was set back
		least := int64(resolveAfter)
		if p.ended() && !p.pinned {
			least = keptAfter
		}
		if now-p.heard >= least && !p.inside {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// remind does what is due for a participant that has heard nothing for a while.
func (n *Participants) remind(s *stripe, id engine.SagaID, now int64) {
	s.mu.Lock()
	p := s.live[id]
	if p == nil || p.inside {
		s.mu.Unlock()
		return
	}
	silence, coordinator := now-p.heard, n.process(id)
	standing := n.host.Standing(coordinator)
	gone := standing == Gone
	if p.alone && standing < Down {
		standing = Away
	}
	switch {
	case p.ended() && silence >= keptAfter && (gone || p.alone && p.pinned):
		if p.heard = now; now-s.all >= keptAfter { // else who is missing may ask, or who has just come back
			s.forget(p)
		}
		if gone {
			delete(s.eras, coordinator) // which have no next
		}
	case p.bound && !p.ended(): // it has left the decision to the others, for good
		n.resolve(s, p, coordinator, now)
		return
	case standing == Up && silence >= remindAfter:
		p.heard = now
		a := p.says()
		s.mu.Unlock()
		n.host.Tell(a)
		return
	case p.ended(), standing == Up, p.confirming():
	case standing >= Down, p.prepared && p.state == ran, silence >= coordinatorTimeout:
		n.resolve(s, p, coordinator, now)
		return
	}
	s.mu.Unlock()
}

// says returns what the coordinator is to hear again.
func (p *participant) says() *engine.SagaResponse {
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
func (n *Participants) resolve(s *stripe, p *participant, coordinator directory.IncarnationID, now int64) {
	if !p.prepared || p.state == running {
		s.finish(n, p, aborted, true)
		s.mu.Unlock()
		n.end(p, engine.TaskAbort, now)
		return
	}
	self := n.host.Self()
	p.bound, p.heard = true, now
	p.undecided = slices.DeleteFunc(p.undecided, func(q directory.IncarnationID) bool {
		heir, standing := n.host.Heir(q)
		p.assumed = p.assumed || heir != self && standing == Gone
		return heir == self || standing == Gone
	})
	// The participant on the coordinator's node prepared first, and aborts only if another one has said No or is lost.
	// So its vote is known to be Yes once all others have really said Yes.
	if !p.assumed && len(p.undecided) == 1 && p.undecided[0] == coordinator && n.anyIs(Down, p.undecided) {
		p.undecided = p.undecided[:0]
	}
	how, decided := p.decide(false)
	if decided {
		s.finish(n, p, p.state, true)
	}
	ask, o := slices.Clone(p.undecided), engine.SagaRequest{Kind: engine.RequestQueryVote, Saga: p.saga, Attempt: p.attempt, From: self}
	var doubt []engine.Work
	if cut := n.anyIs(Cut, ask); !decided && (cut || n.anyIs(Down, ask)) {
		if cut { // it has been waited for already
			p.missed = max(p.missed, doubtAfter-1)
		}
		if p.missed++; p.missed == doubtAfter {
			doubt = slices.Clone(p.branches)
		}
	}
	s.mu.Unlock()
	if decided {
		n.end(p, how, now)
		return
	}
	for _, w := range doubt {
		n.host.Do(&engine.Task{Kind: engine.TaskInDoubt, Saga: o.Saga, Attempt: o.Attempt, Now: now, Work: w})
	}
	for _, q := range ask {
		own := o
		n.host.Ask(q, &own)
	}
}

// anyIs tells whether one of those who answer for these processes has this standing.
func (n *Participants) anyIs(standing Standing, of []directory.IncarnationID) bool {
	return slices.ContainsFunc(of, func(p directory.IncarnationID) bool {
		_, has := n.host.Heir(p)
		return has == standing
	})
}
