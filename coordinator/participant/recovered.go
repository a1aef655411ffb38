package participant

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// recoveredOutcomes holds the commits that were recovered from a previous incarnation's log.
type recoveredOutcomes struct {
	committed       map[engine.SagaID]uint64 // committed attempts that other participants may still ask about
	allPresentSince int64                    // when a member was last seen to be missing, in Unix milliseconds
}

// Suspend makes Handle drop all requests until Resume is called. It is used while the participants of a previous
// incarnation are being restored.
func (ps *Participants) Suspend() { ps.suspended.Store(true) }

// Resume undoes Suspend.
func (ps *Participants) Resume() { ps.suspended.Store(false) }

// Restore recreates a participant that a previous incarnation prepared without logging an outcome. Its branches must
// already be restored on the shards. Because the participant may have voted yes, it polls the others for the outcome.
// now is in Unix milliseconds.
func (ps *Participants) Restore(record *PrepareRecord, now int64) {
	p := &participant{saga: record.Saga, attempt: record.Attempt, lastContact: now, vote: vote{
		prepared: true, votedYes: true, undecided: slices.Clone(record.Participants),
	}}
	p.logged, p.prepareLogged = true, true
	for _, shard := range slices.Sorted(maps.Keys(record.Locks)) {
		p.branches = append(p.branches, engine.Work{Shard: shard})
	}
	s := ps.stripe(p.saga)
	s.mu.Lock()
	s.live[p.saga] = p
	s.mu.Unlock()
}

// RestoreCommitted records a saga that a previous incarnation committed, because other participants may ask about it.
func (ps *Participants) RestoreCommitted(id changelog.Saga, now int64) {
	s := ps.stripe(engine.SagaID(id.ID))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.committed == nil {
		s.committed = map[engine.SagaID]uint64{}
	}
	s.committed[engine.SagaID(id.ID)], s.allPresentSince = id.Attempt, now
}

// Outcomes returns the sagas that have committed on this node and that other participants may still ask about.
func (ps *Participants) Outcomes() (outcomes []changelog.Saga) {
	for i := range ps.stripes {
		s := &ps.stripes[i]
		s.mu.Lock()
		for _, p := range s.live {
			if p.state == committed {
				outcomes = append(outcomes, ps.logID(p))
			}
		}
		for id, attempt := range s.committed {
			outcomes = append(outcomes,
				changelog.Saga{ID: uint64(id), Attempt: attempt, InheritedFrom: uint64(ps.incarnation)})
		}
		s.mu.Unlock()
	}
	return outcomes
}

// find returns the participant that a request addresses, including one that committed in a previous incarnation. It
// returns nil if there is none.
func (s *stripe) find(req *engine.SagaRequest) *participant {
	p := s.live[req.Saga]
	if p != nil || req.Attempt == 0 || s.committed[req.Saga] != req.Attempt {
		return p
	}
	delete(s.committed, req.Saga)
	p = newParticipant(req)
	p.state, p.pinned = committed, true
	s.live[req.Saga] = p
	return p
}

// expireRecovered forgets the commits of a previous incarnation once all members have been present for
// outcomeRetention.
func (s *stripe) expireRecovered(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now-s.allPresentSince >= outcomeRetention {
		s.committed = nil
	}
}
