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

// voters returns the next step towards the wanted configuration, one at a time: missing members become
// learners, even those that are down, as a node needs the catalog to send its first heartbeat; voters that are no members any more are removed, as they can never vote again; a wanted member
// becomes a voter once it has caught up; and only then another one stops being a voter. So there is at most one
// voter too many, and a member that is down is replaced before it loses its vote.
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

// dismiss removes the vote of a voter that is not wanted, dead ones first and then those that leave, or removes
// a peer that is no member.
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
		case p.Voter && !c.keepsQuorum(s, v, 0, p.ID):
		case nonMember && v.Now-c.nonMemberSince[p.ID] >= learnerRemovalDelay:
			return ConfChange{RemoveNode, p.ID}
		case p.Voter && !nonMember:
			return ConfChange{AddLearner, p.ID}
		}
	}
	return nil
}

// worth orders the peers that may lose their vote, the lowest first. A member that leaves may end as soon as it
// has no vote, so until then no other loses its own.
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

// heir returns a voter that can replace the leader.
func (c *Controller) nextLeader(s *State, v View, wanted []uint64) uint64 {
	for _, id := range wanted {
		if p := v.Raft.peer(id); id != v.Raft.Self && p.Voter && countsForQuorum(s, v, *p) && isCaughtUp(v, p) && !s.ByRaftID(id).Restarting {
			return id
		}
	}
	return 0
}

// votes tells whether a peer can be counted on for a quorum.
func countsForQuorum(s *State, v View, p Peer) bool {
	m := s.ByRaftID(p.ID)
	return m != nil && m.State != topology.Down && (p.Active || p.ID == v.Raft.Self)
}

// ready tells whether a peer has all committed entries, or nearly all.
func isCaughtUp(v View, p *Peer) bool {
	return p.ID == v.Raft.Self || p.Active && p.Match > 0 && p.Match+maxLearnerLag >= v.Raft.Commit // 0: it has never answered
}

// quorate tells whether the voters that can be counted on are still a quorum after add becomes one, or remove
// stops being one.
func (c *Controller) keepsQuorum(s *State, v View, add, remove uint64) bool {
	voters, live := 0, 0
	for _, p := range v.Raft.Peers {
		if (!p.Voter && p.ID != add) || p.ID == remove {
			continue
		}
		voters++
		if countsForQuorum(s, v, p) {
			live++
		}
	}
	return live > voters/2
}

// candidate is a member that may vote.
type voterCandidate struct {
	member *Member
	voter  bool
	leader bool
	dead   bool // keeps its vote only if no other can have it
}

// candidates returns the members that vote or could.
func (c *Controller) voterCandidates(s *State, v View) (all []voterCandidate) {
	for i := range s.members {
		m := &s.members[i]
		p := v.Raft.peer(m.RaftID)
		if m.Leaving || p == nil {
			continue
		}
		if p.Voter {
			down, failed := c.downSince[m.RaftID]
			failed = failed && v.Now-down >= voterReplaceTimeout
			all = append(all, voterCandidate{m, true, p.ID == v.Raft.Self, failed})
		} else if v.alive(m) && isCaughtUp(v, p) {
			all = append(all, voterCandidate{m, false, false, false})
		}
	}
	return all
}

// wanted returns the raft ids of the members that are to vote: one, three or five of those that stay, up or
// not, spread over zones. Among equals it prefers present voters. If no member stays, the voters remain.
func (c *Controller) desiredVoters(s *State, v View) []uint64 {
	members := 0
	for i := range s.members {
		if !s.members[i].Leaving {
			members++
		}
	}
	size := min(MaxVoters, (members+1)/2*2-1) // the odd number below or at members
	all := c.voterCandidates(s, v)
	for i := range all {
		all[i].dead = all[i].dead || size == 1 && all[i].member.Restarting
	}
	chosen := spreadOverZones(all, size)
	if len(chosen)%2 == 0 {
		// Some are not in the group yet. An even number of voters tolerates no more failures than one less; but
		// no member loses its vote for that.
		for i, k := range slices.Backward(chosen) {
			if !k.voter {
				chosen = slices.Delete(chosen, i, i+1)
				break
			}
		}
	}
	var ids []uint64
	for _, k := range chosen {
		ids = append(ids, k.member.RaftID)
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

// spread chooses size of the candidates, those that are not dead first, each time from the zone with the fewest
// chosen ones. A witness, which is there for that, comes before others of its zone; but not if there is one vote, as the others
// are of use without it.
func spreadOverZones(all []voterCandidate, size int) (chosen []voterCandidate) {
	zones := map[string]int{}
	witness := func(k voterCandidate) int {
		if k.member.Witness == (size > 1) {
			return 0
		}
		return 1
	}
	for len(chosen) < size && len(all) > 0 {
		best := slices.MinFunc(all, func(a, b voterCandidate) int {
			return cmp.Or(boolToInt(a.dead)-boolToInt(b.dead), zones[a.member.Zone]-zones[b.member.Zone], witness(a)-witness(b),
				boolToInt(b.leader)-boolToInt(a.leader), boolToInt(b.voter)-boolToInt(a.voter), cmp.Compare(a.member.Number, b.member.Number))
		})
		chosen = append(chosen, best)
		zones[best.member.Zone]++
		all = slices.DeleteFunc(all, func(k voterCandidate) bool { return k.member == best.member })
	}
	return chosen
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
