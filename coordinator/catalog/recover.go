package catalog

import "github.com/troupedb/troupe/actors/topology"

// Recover makes this the state of a new cluster, with this identity, that has only the members that are here.
// The others are forgotten, and their shards go to those that stay: with their data where these have copies, else empty. It is for a replica that has lost
// its quorum for good. It is no entry of the log: the other members of the new cluster get the state as a
// snapshot.
func (s *State) Recover(id string, present func(*Member) bool, loads *Loads, at int64) error {
	if s.clusterID == "" || !isID(id) {
		return Malformed
	}
	next := New()
	if err := next.Restore(s.Snapshot()); err != nil {
		return err
	}
	if err := next.removeMissingMembers(present, loads, at); err != nil {
		return err
	}
	next.origin, _ = s.Origin()
	next.clusterID, next.recoveries = id, s.recoveries+1
	*s = *next
	return nil
}

// Rebuild returns the state of a cluster whose catalog is lost, with the member that is left and what its disk has of
// shards. found is a NewBootstrap. As with Recover this is no entry of the log.
func Rebuild(bootstrap *Entry, origin string, recoveries int, stored []topology.StoredShard) (*State, error) {
	next := New()
	if r := next.Apply(1, bootstrap.Encode()); r.Refused != Accepted {
		return nil, r.Refused
	}
	next.origin, next.recoveries = origin, uint32(recoveries)+1
	for _, k := range stored {
		if k.Shard >= len(next.shards) {
			return nil, Malformed
		}
		p := &next.shards[k.Shard]
		p.SinceEpoch, p.Epoch, p.SourceMoveID = max(k.Epoch, 1), max(k.Epoch, 1)+1, k.MoveID
		next.applied = max(next.applied, k.MoveID)
	}
	next.recordLoss(topology.Loss{
		Kind: topology.LossEmptied, At: bootstrap.GetBootstrap().GetAt(), Shards: len(next.shards) - len(stored),
	})
	return next, next.check()
}

// goOn forgets the members that are not here.
func (s *State) removeMissingMembers(present func(*Member) bool, loads *Loads, at int64) error {
	var missing []string
	for i := range s.members {
		m := &s.members[i]
		if !present(m) {
			missing = append(missing, m.ID)
		}
		if present(m) && s.mayHaveStopped(m) { // it has not, and may be needed as an heir
			m.Restarting = false
		}
		m.setState(!present(m), at, s.epoch+1)
	}
	if len(missing) == len(s.members) {
		return NoEligibleMember
	}
	s.epoch++
	s.applied = max(s.applied, s.epoch)
	for _, id := range missing {
		m := s.ByID(id)
		if promoted := s.lastResortCandidate(m, nil); promoted != nil {
			if r := s.Apply(s.applied+1, NewFailover(m, promoted, false, loads.Keys(s, m.Number), at).Encode()); r.Refused != Accepted {
				return r.Refused
			}
		}
		e, err := s.NewRemove(id, loads.Keys(s, m.Number), at)
		if err != nil {
			return err
		}
		if r := s.Apply(s.applied+1, e.Encode()); r.Refused != Accepted {
			return r.Refused
		}
	}
	return nil
}

// Missing returns how many shards the members have that are not here, nor their copies, and how many keys these had. known is
// false if that was not reported for all of them.
func (s *State) Missing(present func(*Member) bool, loads *Loads) (shards int, keys int64, known bool) {
	known = true
	for i := range s.members {
		m := &s.members[i]
		if _, complete := s.PromotionCandidate(m, present); !present(m) && !complete {
			reported := loads.Keys(s, m.Number)
			shards += s.ShardCount(m.Number)
			known = known && len(reported) == s.ShardCount(m.Number)
			for _, k := range reported {
				keys += k.Keys
			}
		}
	}
	return shards, keys, known
}
