package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

func (r *Raft) peer(id uint64) *Peer {
	for i := range r.Peers {
		if r.Peers[i].ID == id {
			return &r.Peers[i]
		}
	}
	return nil
}

// nextConfChange returns the next single step toward the desired Raft configuration, in this order:
//
//  1. Add missing members as learners if gossip considers them alive. That includes members that are marked down,
//     because a node needs the catalog before it can send its first heartbeat.
//  2. Remove voters that are no longer members, because they can never vote again.
//  3. Promote a desired voter once it has caught up.
//  4. Demote a voter that is no longer desired.
//
// There is thus at most one extra voter, and a voter that is down is replaced before it is demoted.
func (c *Controller) nextConfChange(s *State, v View) Action {
	if v.Raft.Pending {
		return nil
	}
	for i := range s.members {
		if m := &s.members[i]; v.aliveInGossip(m) && v.Raft.peer(m.RaftID) == nil {
			return ConfChange{AddLearner, m.RaftID}
		}
	}
	for _, p := range v.Raft.Peers {
		if p.Voter && p.ID != v.Raft.Self && s.ByRaftID(p.ID) == nil && c.keepsQuorum(s, v, 0, p.ID) {
			return ConfChange{RemoveNode, p.ID}
		}
	}
	wanted, voters := c.desiredVoters(s, v), 0
	for _, p := range v.Raft.Peers {
		voters += boolToInt(p.Voter)
	}
	for _, id := range wanted {
		if voters <= len(wanted) && !v.Raft.peer(id).Voter && c.keepsQuorum(s, v, id, 0) {
			return ConfChange{AddVoter, id}
		}
	}
	return c.demoteUnwanted(s, v, wanted)
}

// demoteUnwanted demotes one unwanted voter, in the order of demotionRank, or removes a Raft peer that is no longer a
// member. If the unwanted voter is the leader, it transfers leadership instead.
func (c *Controller) demoteUnwanted(s *State, v View, wanted []uint64) Action {
	peers := slices.Clone(v.Raft.Peers)
	slices.SortFunc(peers, func(a, b Peer) int {
		return cmp.Or(cmp.Compare(c.demotionRank(s, v, a), c.demotionRank(s, v, b)), cmp.Compare(a.ID, b.ID))
	})
	for _, p := range peers {
		_, nonMember := c.nonMemberSince[p.ID]
		switch {
		case slices.Contains(wanted, p.ID):
		case p.ID == v.Raft.Self:
			if to := c.nextLeader(s, v, wanted); to != 0 {
				return Transfer{to}
			}
		case p.Voter && !c.keepsQuorum(s, v, 0, p.ID): // The quorum still needs this voter.
		case nonMember && v.Now-c.nonMemberSince[p.ID] >= learnerRemovalDelay:
			return ConfChange{RemoveNode, p.ID}
		case p.Voter && !nonMember:
			return ConfChange{AddLearner, p.ID}
		}
	}
	return nil
}

// demotionRank orders Raft peers for demotion, lowest first: unreliable peers, leaving members, healthy followers, and
// finally the leader. Leaving members go early because they can shut down only after they have been demoted.
func (c *Controller) demotionRank(s *State, v View, p Peer) int {
	switch m := s.ByRaftID(p.ID); {
	case !countsForQuorum(s, v, p):
		return 0
	case m.Leaving:
		return 1
	case p.ID != v.Raft.Self:
		return 2
	}
	return 3
}

// nextLeader returns the Raft ID of a voter that can replace the leader, or 0.
func (c *Controller) nextLeader(s *State, v View, wanted []uint64) uint64 {
	for _, id := range wanted {
		if p := v.Raft.peer(id); id != v.Raft.Self && p.Voter && countsForQuorum(s, v, *p) && isCaughtUp(v, p) &&
			!s.ByRaftID(id).Restarting && !s.isQuarantined(s.ByRaftID(id)) {
			return id
		}
	}
	return 0
}

// countsForQuorum reports whether a peer can be relied on for a quorum.
func countsForQuorum(s *State, v View, p Peer) bool {
	m := s.ByRaftID(p.ID)
	return m != nil && m.State != topology.Down && (p.Active || p.ID == v.Raft.Self)
}

// isCaughtUp reports whether a peer has all or nearly all committed entries.
func isCaughtUp(v View, p *Peer) bool {
	// Match is 0 until the peer has responded.
	return p.ID == v.Raft.Self || p.Active && p.Match > 0 && p.Match+maxLearnerLag >= v.Raft.Commit
}

// keepsQuorum reports whether the reliable voters would still form a quorum after a promotion or a demotion. promoteID
// and demoteID are Raft IDs, or 0 for none.
func (c *Controller) keepsQuorum(s *State, v View, promoteID, demoteID uint64) bool {
	voters, live := 0, 0
	for _, p := range v.Raft.Peers {
		if (!p.Voter && p.ID != promoteID) || p.ID == demoteID {
			continue
		}
		voters++
		if countsForQuorum(s, v, p) {
			live++
		}
	}
	return live > voters/2
}

// voterCandidate is a member that is or could become a voter.
type voterCandidate struct {
	member *Member
	voter  bool
	leader bool
	dead   bool // down too long, or a restarting sole voter; chosen only if there is no replacement
}

// voterCandidates returns the members that are voters or are ready to become voters, except for those that are leaving.
func (c *Controller) voterCandidates(s *State, v View) (candidates []voterCandidate) {
	for i := range s.members {
		m := &s.members[i]
		p := v.Raft.peer(m.RaftID)
		if m.Leaving || p == nil {
			continue
		}
		if p.Voter {
			downSince, dead := c.downSince[m.RaftID]
			dead = dead && v.Now-downSince >= voterReplaceTimeout
			candidates = append(candidates, voterCandidate{m, true, p.ID == v.Raft.Self, dead})
		} else if v.alive(m) && isCaughtUp(v, p) {
			candidates = append(candidates, voterCandidate{m, false, false, false})
		}
	}
	return candidates
}

// minZones is the smallest number of zones with which a quorum can survive the loss of any one of them.
const minZones = 3

// voterCount returns the number of voters that the cluster should have. That is the largest odd number that the members
// allow, up to MaxVoters, unless only a smaller number keeps every zone from having a majority. Members that are down
// count too, so that an outage does not change the result. Members without a zone count as one zone.
func (s *State) voterCount() int {
	eligible, zones := 0, map[string]int{}
	for i := range s.members {
		if m := &s.members[i]; !m.Leaving {
			eligible++
			zones[m.Zone]++
		}
	}
	if len(zones) >= minZones {
		for _, members := range zones {
			eligible -= max(members-MaxVoters/2, 0)
		}
	}
	return min(MaxVoters, (eligible+1)/2*2-1)
}

// desiredVoters returns the Raft IDs of the one, three or five members that should be voters. It spreads them across
// zones and excludes leaving members, but not down members. Current voters win ties. If every member is leaving, the
// current voters remain.
func (c *Controller) desiredVoters(s *State, v View) []uint64 {
	size, candidates := s.voterCount(), c.voterCandidates(s, v)
	for i := range candidates {
		candidates[i].dead = candidates[i].dead || size == 1 && candidates[i].member.Restarting
	}
	chosen := spreadOverZones(candidates, size)
	if len(chosen)%2 == 0 {
		// Some members are not ready to vote yet. An even number of voters tolerates no more failures than the odd
		// number below it, so skip one promotion. A current voter is never demoted for this reason.
		for i, candidate := range slices.Backward(chosen) {
			if !candidate.voter {
				chosen = slices.Delete(chosen, i, i+1)
				break
			}
		}
	}
	var ids []uint64
	for _, candidate := range chosen {
		ids = append(ids, candidate.member.RaftID)
	}
	if len(ids) == 0 {
		for _, p := range v.Raft.Peers {
			if p.Voter {
				ids = append(ids, p.ID)
			}
		}
	}
	return ids
}

// spreadOverZones chooses size candidates. It prefers live candidates, and then the zone with the fewest chosen so far.
// Within a zone it prefers a witness, whose only purpose is to vote. If size is 1, it avoids witnesses instead, so that
// the data nodes do not depend on a witness.
func spreadOverZones(candidates []voterCandidate, size int) (chosen []voterCandidate) {
	zones := map[string]int{}
	witnessRank := func(c voterCandidate) int {
		if c.member.Witness == (size > 1) {
			return 0
		}
		return 1
	}
	for len(chosen) < size && len(candidates) > 0 {
		best := slices.MinFunc(candidates, func(a, b voterCandidate) int {
			return cmp.Or(boolToInt(a.dead)-boolToInt(b.dead), zones[a.member.Zone]-zones[b.member.Zone],
				witnessRank(a)-witnessRank(b),
				boolToInt(b.leader)-boolToInt(a.leader), boolToInt(b.voter)-boolToInt(a.voter),
				cmp.Compare(a.member.Number, b.member.Number))
		})
		chosen = append(chosen, best)
		zones[best.member.Zone]++
		candidates = slices.DeleteFunc(candidates, func(c voterCandidate) bool { return c.member == best.member })
	}
	return chosen
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
