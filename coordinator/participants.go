package coordinator

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// participants are a node's own, and apart from them those of other nodes' processes that have ended, whose shards and promises
// the node has taken over: a saga may have one of each, of which one was prepared and the other was not.
type participants struct {
	own   *participant.Participants
	taken atomic.Pointer[map[directory.IncarnationID]*participant.Participants] // replaced, never changed
	mu    sync.Mutex                                                            // held by who replaces it
}

// of returns the participants that keep the promises of a process of another node; 0: the node's own. It returns nil if the node
// has not taken that process over.
func (s *participants) of(p directory.IncarnationID) *participant.Participants {
	if p == 0 {
		return s.own
	}
	if taken := s.taken.Load(); taken != nil {
		return (*taken)[p]
	}
	return nil
}

// each calls f with all of them.
func (s *participants) each(f func(*participant.Participants)) {
	f(s.own)
	if taken := s.taken.Load(); taken != nil {
		for _, p := range slices.Sorted(maps.Keys(*taken)) { // so that a seed of the simulator repeats
			f((*taken)[p])
		}
	}
}

// takeOver makes participants for a process whose promises n takes over, and returns them; 0: the node's own. They sleep.
func (s *participants) takeOver(p directory.IncarnationID, n *Coordinators) *participant.Participants {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.of(p)
	if all == nil {
		all = participant.New(host{n, p}, p, saga.IncarnationOf)
		taken := map[directory.IncarnationID]*participant.Participants{p: all}
		if before := s.taken.Load(); before != nil {
			maps.Copy(taken, *before)
		}
		s.taken.Store(&taken)
	}
	all.Sleep()
	return all
}

// take carries out an order of a saga on this node. An order to a process that is still to be taken over is lost.
func (s *participants) take(o *engine.SagaRequest) *engine.SagaResponse {
	if all := s.of(o.To); all != nil {
		return all.Take(o)
	}
	return nil
}
