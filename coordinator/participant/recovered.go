package participant

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// past is what the node's log says of an earlier process.
type recoveredOutcomes struct {
	committed       map[engine.SagaID]uint64 // attempts that others may still ask for
	allPresentSince int64                    // since when no member is missing that may ask
}

// Sleep makes all orders count as lost until Wake: participants of an earlier process are still to come.
func (n *Participants) Suspend() { n.suspended.Store(true) }

// Wake ends that.
func (n *Participants) Resume() { n.suspended.Store(false) }

// Restore brings a participant back that was prepared when an earlier process of this node ended, and whose
// outcome the log does not have. Its shards have its branches. It may have said yes to others, so it asks them for
// the outcome. now is in Unix milliseconds.
func (n *Participants) Restore(record *PrepareRecord, now int64) {
	p := &participant{saga: record.Saga, attempt: record.Attempt, lastContact: now, vote: vote{
		prepared: true, votedYes: true, undecided: slices.Clone(record.Participants),
	}}
	p.logged, p.prepareLogged = true, true
	for _, shard := range slices.Sorted(maps.Keys(record.Locks)) {
		p.branches = append(p.branches, engine.Work{Shard: shard})
	}
	s := n.stripe(p.saga)
	s.mu.Lock()
	s.live[p.saga] = p
	s.mu.Unlock()
}

// Remember takes a saga that an earlier process of this node has committed: others may ask for that.
func (n *Participants) RestoreCommitted(id changelog.Saga, now int64) {
	s := n.stripe(engine.SagaID(id.ID))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.committed == nil {
		s.committed = map[engine.SagaID]uint64{}
	}
	s.committed[engine.SagaID(id.ID)], s.allPresentSince = id.Attempt, now
}

// Outcomes returns the sagas that have committed on this node and may still be asked for.
func (n *Participants) Outcomes() (all []changelog.Saga) {
	for i := range n.stripes {
		s := &n.stripes[i]
		s.mu.Lock()
		for _, p := range s.live { // the order has no effect
			if p.state == committed {
				all = append(all, n.logID(p))
			}
		}
		for id, attempt := range s.committed {
			all = append(all, changelog.Saga{ID: uint64(id), Attempt: attempt, InheritedFrom: uint64(n.incarnation)})
		}
		s.mu.Unlock()
	}
	return all
}

// find returns the participant of an order's saga, also one that has committed in an earlier process; nil:
// there is none.
func (s *stripe) find(o *engine.SagaRequest) *participant {
	p := s.live[o.Saga]
	if p != nil || o.Attempt == 0 || s.committed[o.Saga] != o.Attempt {
		return p
	}
	delete(s.committed, o.Saga)
	p = newParticipant(o)
	p.state, p.pinned = committed, true
	s.live[o.Saga] = p
	return p
}

// fade forgets what an earlier process has committed, once nobody has been missing for long who may ask.
func (s *stripe) expireRecovered(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now-s.allPresentSince >= outcomeRetention {
		s.committed = nil
	}
}
