package catalog

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A member that is told to end, and whose disk and copies remain, rests: it lends its shards to a member that has a copy of
// them, and gets them back when its next process is there. Meanwhile nobody takes its place.

// NewRest says that m's process is about to end, and that its next one comes soon. over: it stays after all, or nobody waits for
// it any more.
func NewGracefulRestart(m *Member, cancel bool, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_GracefulRestart{GracefulRestart: &troupev1.CatalogGracefulRestart{Incarnation: m.incarnationRef().encode(), At: at, Expired: cancel}}}
}

// NewHandOver gives shards of m's process, which has stopped to serve them, to a process that has a copy of its log, with all of
// them. lent: m rests, and is to have them back. The entry has no effect unless all shards have these epochs, nor after a NewCopyDrop.
func NewSwitchover(m *Member, to IncarnationRef, shards []topology.StoredShard, temporary bool) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Switchover{Switchover: &troupev1.CatalogSwitchover{
		Primary: m.incarnationRef().encode(), To: to.encode(), Shards: encodeStoredShards(shards), Temporary: temporary, InSyncVersion: m.inSyncVersion,
	}}}
}

func (s *State) applyGracefulRestart(e *troupev1.CatalogGracefulRestart) Result {
	m := s.ByID(string(e.GetIncarnation().GetId()))
	switch {
	case m == nil:
		return refuse(UnknownMember)
	case m.Incarnation != e.GetIncarnation().GetIncarnation(): // 0, if another member has taken over from it
		return refuse(StaleIncarnation)
	case m.Restarting != e.GetExpired():
		return unchanged()
	}
	if m.Restarting = !e.GetExpired(); !m.Restarting && m.State == topology.Down {
		s.clearPreferredPrimary(m.Number)
	}
	m.setState(m.State == topology.Down, e.GetAt(), s.epoch+1)
	return changed()
}

// ends tells whether m's process may have ended by now: it rests, and has no shard left. While it has one it hears of a takeover
// in time, and lends those shards too.
func (s *State) mayHaveStopped(m *Member) bool {
	return m.Restarting && s.ShardCount(m.Number) == 0
}

// keepLent makes shards stay where they are that a member has lent.
func (s *State) clearPreferredPrimary(member topology.MemberNumber) {
	for i := range s.shards {
		if s.shards[i].PreferredPrimary == member {
			s.shards[i].PreferredPrimary = 0
		}
	}
}

func (s *State) applySwitchover(e *troupev1.CatalogSwitchover) Result {
	primary, refused := s.lookupRef(e.GetPrimary())
	if refused != Accepted {
		return refuse(refused)
	}
	to, refused := s.lookupRef(e.GetTo())
	if refused != Accepted {
		return refuse(refused)
	}
	done := 0
	for _, k := range e.GetShards() {
		if int(k.GetShard()) >= len(s.shards) {
			return refuse(UnknownShard)
		}
		switch p := &s.shards[k.GetShard()]; {
		case p.Primary == to.Number && p.FromSwitchover() && p.PromotedFrom == primary.IncarnationID && p.Epoch == k.GetEpoch()+1:
			done++ // the entry comes twice
		case p.Primary != primary.Number || p.Epoch != k.GetEpoch():
			return refuse(StalePlan)
		}
	}
	switch {
	case done == len(e.GetShards()):
		return unchanged()
	case done > 0:
		return refuse(StalePlan)
	case e.GetInSyncVersion() != primary.inSyncVersion:
		return refuse(StaleEpoch)
	case to == primary || !to.AcceptsShards() || primary.State == topology.Down || e.GetTemporary() && !primary.Restarting:
		return refuse(IneligibleTarget)
	}
	for _, k := range e.GetShards() {
		p := &s.shards[k.GetShard()]
		p.Epoch++
		p.Primary, p.MoveTarget, p.MoveID, p.PreferredPrimary, p.SurvivingReplicas = to.Number, 0, 0, 0, incarnationSet{}
		p.SinceEpoch, p.SourceMoveID, p.PromotedFrom, p.UnderReplicated = p.Epoch, s.applied, primary.IncarnationID, true
		if e.GetTemporary() {
			p.PreferredPrimary = primary.Number
		}
	}
	return changed()
}

// returnPatience is for how many seconds a member that rests is waited for.
func (s *State) replaceAfterSeconds() int64 {
	text, _ := s.Setting("replace-after")
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return n
	}
	return topology.DefaultReplaceAfter
}

// holdsUp tells whether the rest of m keeps another member from handing its shards over, which a third one could take. Lent shards
// are handed on only as one's own, and a member that is to rest needs a partner that is there.
func (s *State) blocksHandoff(m *Member) bool {
	members := s.topologyMembers()
	restarting := func(n topology.MemberNumber) bool { return s.ByNumber(n).Restarting }
	stuck := func(o topology.Member) bool {
		if o.State != topology.Leaving || s.ShardCount(o.Number) == 0 {
			return false
		}
		replicas := placement.Replicas(members, o.Number, s.ReplicationFactor()-1)
		return slices.ContainsFunc(s.shards, func(p shard) bool { return p.Primary == o.Number && p.PreferredPrimary == m.Number }) ||
			o.Restarting && slices.Contains(replicas, m.Number) && len(slices.DeleteFunc(replicas, restarting)) == 0
	}
	return slices.ContainsFunc(members, stuck) && slices.ContainsFunc(members, func(o topology.Member) bool { return o.AcceptsShards() })
}

// rests ends the rests of members that do not come back in time, and makes another one lead the catalog than one that rests.
func (c *Controller) restartActions(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if !m.Restarting {
			continue
		}
		if since, down := c.downSince[m.RaftID]; down && (v.Now-since >= 1000*s.replaceAfterSeconds() || s.blocksHandoff(m)) {
			actions = append(actions, Propose{NewGracefulRestart(m, true, v.At), fmt.Sprint("nobody waits for ", m.Number, " any more")})
		}
		if to := c.nextLeader(s, v, c.desiredVoters(s, v)); m.RaftID == v.Raft.Self && to != 0 {
			actions = append(actions, Transfer{to})
		}
	}
	return actions
}

// unclaimed tells whether a member joins without a shard that was handed over to its last process, though its disk has a copy of the giver. It says
// by a Kept without epoch and move that it has looked there in vain.
func (s *State) hasUnclaimedShards(m *Member, e *troupev1.CatalogJoin) bool {
	present := matchingShards(s.shards, e.GetStoredShards())
	for _, k := range e.GetStoredShards() {
		if k.GetEpoch() == 0 && k.GetMove() == 0 {
			present[int(k.GetShard())] = true
		}
	}
	for i := range s.shards {
		if p := &s.shards[i]; p.Primary == m.Number && p.FromSwitchover() && p.UnderReplicated && !present[i] && s.hasReplicaLog(e, p.PromotedFrom) {
			return m.DiskID == e.GetMember().GetDiskId()
		}
	}
	return false
}
