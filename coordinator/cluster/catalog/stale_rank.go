package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// copyVersion says how recent a copy of a shard is. A shard has one log in each epoch, so the positions of one epoch
// are comparable. The zero value means that there is no copy.
type copyVersion struct{ epoch, position uint64 }

func (v copyVersion) compare(other copyVersion) int {
	return cmp.Or(cmp.Compare(v.epoch, other.epoch), cmp.Compare(v.position, other.position))
}

func (v copyVersion) exists() bool { return v.epoch != 0 }

func newest(a, b copyVersion) copyVersion {
	if a.compare(b) > 0 {
		return a
	}
	return b
}

// staleCopy is the version of a stale member's copy. It is a lower bound until the member reports it in a join.
type staleCopy struct {
	member  topology.MemberNumber
	version copyVersion
}

// maxStaleCopies limits the stale members of a shard. It allows for all replicas of a full set.
const maxStaleCopies = topology.MaxReplicationFactor - 1

// staleCopies holds the copies of a shard's stale members. Between entries, it has the order of Assignment.Stale.
type staleCopies [maxStaleCopies]staleCopy

// staleVersion returns the version of the stale member n's copy. A member that has left the set in the current entry
// has all that was committed before the current epoch, and no less than any other stale member.
func (sh *shard) staleVersion(n topology.MemberNumber) copyVersion {
	if i := slices.IndexFunc(sh.staleCopies[:], func(c staleCopy) bool { return c.member == n }); i >= 0 {
		return sh.staleCopies[i].version
	}
	return newest(copyVersion{epoch: sh.Epoch}, sh.staleCopies[0].version)
}

// rankStale orders the stale members from the newest copy to the oldest, and forgets those beyond maxStaleCopies.
// reported replaces the versions of some of them.
func (sh *shard) rankStale(reported ...staleCopy) {
	var copies []staleCopy
	for _, n := range sh.Stale.Members() {
		if i := slices.IndexFunc(reported, func(c staleCopy) bool { return c.member == n }); i >= 0 {
			copies = append(copies, reported[i])
		} else {
			copies = append(copies, staleCopy{n, sh.staleVersion(n)})
		}
	}
	slices.SortStableFunc(copies, func(a, b staleCopy) int { return b.version.compare(a.version) })
	sh.Stale, sh.staleCopies = topology.MemberSet{}, staleCopies{}
	for i, c := range copies[:min(len(copies), maxStaleCopies)] {
		sh.Stale[i], sh.staleCopies[i] = c.member, c
	}
}

// demoteAt is like demote, for a replica that has stored the primary's log up to position.
func (sh *shard) demoteAt(replica topology.MemberNumber, position uint64) {
	if sh.Replicas().Contains(replica) {
		sh.demote(replica)
		sh.rankStale(staleCopy{replica, newest(sh.staleVersion(replica), copyVersion{sh.Epoch, position})})
	}
}

// storedVersions returns, by shard, the newest version in the join entry e that could serve as a stale copy. The data
// of a move counts only in a replica, and only if that move has committed.
func (s *State) storedVersions(e *troupev1.CatalogJoin) map[int]copyVersion {
	versions := map[int]copyVersion{}
	for _, stored := range e.GetStoredShards() {
		if stored.GetEpoch() != 0 {
			versions[int(stored.GetShard())] = copyVersion{stored.GetEpoch(), e.GetPosition()}
		}
	}
	for _, c := range e.GetCopies() {
		switch i := int(c.GetShard()); {
		case c.GetEpoch() != 0:
			versions[i] = newest(versions[i], copyVersion{c.GetEpoch(), c.GetPosition()})
		case i < len(s.shards) && s.shards[i].Matches(topology.StoredShard{Shard: i, MoveID: c.GetMove()}):
			versions[i] = newest(versions[i], copyVersion{epoch: s.shards[i].SinceEpoch})
		}
	}
	return versions
}

// NewForgetCopies returns an entry that removes member n from the stale members of the given shards. It takes effect
// only at the catalog epoch in which n found that it has no usable copy of them.
func NewForgetCopies(n topology.MemberNumber, shards []int, epoch uint64) *Entry {
	e := &troupev1.CatalogForgetCopies{Member: uint32(n), Epoch: epoch}
	for _, i := range shards {
		e.Shards = append(e.Shards, uint32(i))
	}
	return &Entry{Change: &troupev1.CatalogEntry_ForgetCopies{ForgetCopies: e}}
}

func (s *State) applyForgetCopies(e *troupev1.CatalogForgetCopies) Result {
	switch {
	case e.GetEpoch() != s.epoch:
		return refuse(StaleEpoch)
	case e.GetMember() > MaxMembers || len(e.GetShards()) == 0 || int(slices.Max(e.GetShards())) >= len(s.shards):
		return refuse(Malformed)
	}
	for _, i := range e.GetShards() {
		s.shards[i].Stale = s.shards[i].Stale.Without(topology.MemberNumber(e.GetMember()))
	}
	return changed()
}

func (sh *shard) encodeStaleVersions() (pairs []uint64) {
	for _, n := range sh.Stale.Members() {
		v := sh.staleVersion(n)
		pairs = append(pairs, v.epoch, v.position)
	}
	return pairs
}

func decodeStaleCopies(e *troupev1.CatalogShard) (copies staleCopies, ok bool) {
	pairs := e.GetStaleVersions()
	if len(e.GetStale()) > maxStaleCopies || len(pairs) != 2*len(e.GetStale()) {
		return copies, false
	}
	for i, n := range e.GetStale() {
		copies[i] = staleCopy{topology.MemberNumber(n), copyVersion{pairs[2*i], pairs[2*i+1]}}
	}
	return copies, true
}
