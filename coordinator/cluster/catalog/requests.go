package catalog

import (
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// maxOutcomes is the number of requests whose outcomes the catalog remembers.
const maxOutcomes = 256

// requestLog ensures that a request with an identity is applied at most once, however often and however late it reaches
// the log. A request that is older than the remembered outcomes is refused, because it may have been applied.
type requestLog struct {
	outcomes  []*troupev1.CatalogOutcome // oldest first; the elements are immutable
	forgotten uint64                     // the number of outcomes before those
}

// Identify gives e an identity before its first attempt. id must be a random number. The entries of replication and
// moves get none: each names the version that it applies to, and they are so frequent that they would displace the
// outcomes of the others.
func (s *State) Identify(e *Entry, id uint64) {
	switch e.GetChange().(type) {
	case *troupev1.CatalogEntry_ReplicaAdd, *troupev1.CatalogEntry_ReplicaDrop, *troupev1.CatalogEntry_Switchover,
		*troupev1.CatalogEntry_Failover, *troupev1.CatalogEntry_MoveCommit, *troupev1.CatalogEntry_MoveAbort,
		*troupev1.CatalogEntry_RecoveryPoint:
	default:
		e.Identity = &troupev1.CatalogIdentity{Id: id, After: s.requests.forgotten + uint64(len(s.requests.outcomes))}
	}
}

// Outcome returns the result of an earlier attempt of e, if the catalog remembers one. Its Changed is unset.
func (s *State) Outcome(e *Entry) (r Result, found bool) {
	if e.GetIdentity() == nil {
		return Result{}, false
	}
	for _, o := range s.requests.outcomes {
		if o.GetId() == e.GetIdentity().GetId() {
			return Result{Epoch: o.GetEpoch(), Refused: Refusal(o.GetRefusal()), Move: o.GetMove()}, true
		}
	}
	return Result{}, false
}

// applyOnce applies e, unless an earlier attempt of the same request may have been applied.
func (s *State) applyOnce(e *Entry) Result {
	identity, log := e.GetIdentity(), &s.requests
	if identity == nil || s.clusterID == "" {
		return s.apply(e)
	}
	if r, found := s.Outcome(e); found {
		return r
	}
	if identity.GetAfter() < log.forgotten {
		return Result{Epoch: s.epoch, Refused: Forgotten}
	}
	r := s.apply(e)
	if len(log.outcomes) >= maxOutcomes {
		log.outcomes, log.forgotten = slices.Delete(log.outcomes, 0, 1), log.forgotten+1
	}
	log.outcomes = append(log.outcomes,
		&troupev1.CatalogOutcome{Id: identity.GetId(), Epoch: r.Epoch, Refusal: uint32(r.Refused), Move: r.Move})
	return r
}
