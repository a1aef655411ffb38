package coordinator

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// participantSets holds the node's own set of participants and one set for each adopted incarnation. A node adopts a
// failed incarnation when it inherits that incarnation's shards and votes, and then responds on its behalf. The sets
// are kept separate because a saga may have participants in two sets, one prepared and the other not.
type participantSets struct {
	local   *participant.Participants
	adopted atomic.Pointer[map[topology.IncarnationID]*participant.Participants] // copy-on-write
	mu      sync.Mutex                                                           // serializes updates of adopted
}

// lookup returns the participants of an adopted incarnation, or the node's own if p is 0. It returns nil if the node
// has not adopted p.
func (s *participantSets) lookup(p topology.IncarnationID) *participant.Participants {
	if p == 0 {
		return s.local
	}
	if adopted := s.adopted.Load(); adopted != nil {
		return (*adopted)[p]
	}
	return nil
}

// each calls f for the node's own participants and for those of each adopted incarnation.
func (s *participantSets) each(f func(*participant.Participants)) {
	f(s.local)
	if adopted := s.adopted.Load(); adopted != nil {
		for _, p := range slices.Sorted(maps.Keys(*adopted)) { // Sorted to keep the simulator deterministic.
			f((*adopted)[p])
		}
	}
}

// adopt returns the participants of incarnation p, or the node's own if p is 0, creating the set if necessary. The set
// is suspended, and the caller must call Resume on it.
func (s *participantSets) adopt(p topology.IncarnationID, cs *Coordinators) *participant.Participants {
	s.mu.Lock()
	defer s.mu.Unlock()
	set := s.lookup(p)
	if set == nil {
		set = participant.New(participantHost{cs, p}, p, saga.IncarnationOf)
		adopted := map[topology.IncarnationID]*participant.Participants{p: set}
		if existing := s.adopted.Load(); existing != nil {
			maps.Copy(adopted, *existing)
		}
		s.adopted.Store(&adopted)
	}
	set.Suspend()
	return set
}

// handle executes a saga request on this node. It drops a request for an incarnation that has not been adopted yet.
func (s *participantSets) handle(req *engine.SagaRequest) *engine.SagaResponse {
	if set := s.lookup(req.To); set != nil {
		return set.Handle(req)
	}
	return nil
}
