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

// participants are a node's own, and apart from them those of other nodes' processes that have ended, whose shards and promises
// the node has taken over: a saga may have one of each, of which one was prepared and the other was not.
type participantSets struct {
	local   *participant.Participants
	adopted atomic.Pointer[map[topology.IncarnationID]*participant.Participants] // replaced, never changed
	mu      sync.Mutex                                                           // held by who replaces it
}

// of returns the participants that keep the promises of a process of another node; 0: the node's own. It returns nil if the node
// has not taken that process over.
func (s *participantSets) lookup(p topology.IncarnationID) *participant.Participants {
	if p == 0 {
		return s.local
	}
	if adopted := s.adopted.Load(); adopted != nil {
		return (*adopted)[p]
	}
	return nil
}

// each calls f with all of them.
func (s *participantSets) each(f func(*participant.Participants)) {
	f(s.local)
	if adopted := s.adopted.Load(); adopted != nil {
		for _, p := range slices.Sorted(maps.Keys(*adopted)) { // so that a seed of the simulator repeats
			f((*adopted)[p])
		}
	}
}

// takeOver makes participants for a process whose promises n takes over, and returns them; 0: the node's own. They sleep.
func (s *participantSets) adopt(p topology.IncarnationID, n *Coordinators) *participant.Participants {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.lookup(p)
	if all == nil {
		all = participant.New(participantHost{n, p}, p, saga.IncarnationOf)
		adopted := map[topology.IncarnationID]*participant.Participants{p: all}
		if before := s.adopted.Load(); before != nil {
			maps.Copy(adopted, *before)
		}
		s.adopted.Store(&adopted)
	}
	all.Suspend()
	return all
}

// take carries out an order of a saga on this node. An order to a process that is still to be taken over is lost.
func (s *participantSets) handle(o *engine.SagaRequest) *engine.SagaResponse {
	if all := s.lookup(o.To); all != nil {
		return all.Handle(o)
	}
	return nil
}
