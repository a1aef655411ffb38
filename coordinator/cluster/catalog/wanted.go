package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// The leader chooses the replicas that each shard should have (topology.Assignment.Wanted), and the primary syncs them.
// No safety property depends on that choice, because it adds no member to an in-sync set, and removes one only from a
// set that is full without it.

// Placement names the replicas that a shard should have.
type Placement struct {
	Shard    int
	Epoch    uint64 // the shard's epoch for which they were chosen
	Replicas topology.MemberSet
}

// NewPlaceReplicas returns an entry that sets the wanted replicas of shards. It skips a shard whose epoch has changed,
// and a member that has left. A shard's preferred primary always remains wanted.
func NewPlaceReplicas(placements ...Placement) *Entry {
	e := &troupev1.CatalogPlaceReplicas{}
	for _, p := range placements {
		e.Placements = append(e.Placements,
			&troupev1.CatalogPlacement{Shard: uint32(p.Shard), Epoch: p.Epoch, Replicas: encodeMemberSet(p.Replicas)})
	}
	return &Entry{Change: &troupev1.CatalogEntry_PlaceReplicas{PlaceReplicas: e}}
}

// isReplicaList reports whether e encodes a member set that is small enough to be the replicas of a shard.
func isReplicaList(e []uint32) bool { return len(e) < topology.MaxReplicationFactor && isMemberSet(e) }

func (s *State) applyPlaceReplicas(e *troupev1.CatalogPlaceReplicas) Result {
	if slices.ContainsFunc(e.GetPlacements(), func(p *troupev1.CatalogPlacement) bool {
		return int(p.GetShard()) >= len(s.shards) || !isReplicaList(p.GetReplicas())
	}) {
		return refuse(Malformed)
	}
	result := unchanged()
	for _, p := range e.GetPlacements() {
		sh := &s.shards[p.GetShard()]
		wanted := decodeMemberSet(p.GetReplicas()).Filter(s.canHoldReplica).Without(sh.Primary)
		wanted = wanted.With(sh.PreferredPrimary)
		if sh.Epoch == p.GetEpoch() && sh.Wanted != wanted {
			sh.Wanted, result = wanted, changed()
		}
	}
	return result
}

// stopWanting records that member n, which has left or become a witness, should hold no shard.
func (s *State) stopWanting(n topology.MemberNumber) {
	s.clearPreferredPrimary(n)
	if s.quarantine.Member == n {
		s.quarantine.Quarantine = topology.Quarantine{}
	}
	for i := range s.shards {
		s.shards[i].Wanted = s.shards[i].Wanted.Without(n)
	}
}
