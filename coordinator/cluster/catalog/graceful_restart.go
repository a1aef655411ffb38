package catalog

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A member that has a disk and replicas shuts down by starting a graceful restart. It switches its shards over to a
// replica, remains their preferred primary, and gets them back when its next incarnation joins. The cluster does not
// replace the member in the meantime.

// NewGracefulRestart returns an entry that announces that m is about to stop and will return soon. If cancel is true,
// the entry ends the restart instead, because m is staying up after all or the cluster has stopped waiting for it.
func NewGracefulRestart(m *Member, cancel bool, at int64) *Entry {
	return &Entry{
		Change: &troupev1.CatalogEntry_GracefulRestart{GracefulRestart: &troupev1.CatalogGracefulRestart{
			Incarnation: m.incarnationRef().encode(), At: at, Expired: cancel,
		}},
	}
}

// NewSwitchover returns an entry that transfers shards from m to the given replica. m must have stopped serving the
// shards at the given position of its log, which must be committed, and the replica must hold all of them. temporary
// means that m is restarting and becomes their preferred primary. The entry has no effect if a shard's epoch or m's
// LogVersion has changed, so NewReplicaDrop invalidates it.
func NewSwitchover(
	m *Member, to IncarnationRef, shards []topology.StoredShard, position uint64, temporary bool,
) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Switchover{Switchover: &troupev1.CatalogSwitchover{
		Primary: m.incarnationRef().encode(), To: to.encode(), Shards: encodeStoredShards(shards), Temporary: temporary,
		LogVersion: m.LogVersion, Position: position,
	}}}
}

func (s *State) applyGracefulRestart(e *troupev1.CatalogGracefulRestart) Result {
	m := s.ByID(string(e.GetIncarnation().GetId()))
	switch {
	case m == nil:
		return refuse(UnknownMember)
	case m.Incarnation != e.GetIncarnation().GetIncarnation(): // Both are 0 if the member was failed over.
		return refuse(StaleIncarnation)
	case m.Restarting != e.GetExpired(): // Expired asks to end the restart, so Restarting is already as requested.
		return unchanged()
	case e.GetBadDisk() && !s.canSpare(m):
		return refuse(CannotSpare)
	}
	m.BadDisk = e.GetBadDisk() || m.BadDisk && m.State == topology.Down
	if m.Restarting = !e.GetExpired(); !m.Restarting && m.State == topology.Down {
		s.clearPreferredPrimary(m.Number)
	}
	m.setState(m.State == topology.Down, e.GetAt(), s.epoch+1)
	return changed()
}

// mayHaveStopped reports whether m's process may already have exited, because the whole cluster is stopping, or because
// m is restarting and has no shards left. A restarting member that still has a shard keeps running, so promoting it is
// safe: it learns of the promotion in time to hand off the new shards too.
func (s *State) mayHaveStopped(m *Member) bool {
	return m.stopping() || m.Restarting && s.ShardCount(m.Number) == 0
}

// clearPreferredPrimary removes member as the preferred primary of all shards, so that they do not move back to it.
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
	target, refused := s.lookupRef(e.GetTo())
	if refused != Accepted {
		return refuse(refused)
	}
	alreadyApplied := 0
	for _, stored := range e.GetShards() {
		if int(stored.GetShard()) >= len(s.shards) {
			return refuse(UnknownShard)
		}
		switch sh := &s.shards[stored.GetShard()]; {
		case sh.Primary == target.Number && sh.Origin.Kind == topology.OriginSwitchedOver &&
			sh.Origin.From == primary.IncarnationID && sh.Epoch == stored.GetEpoch()+1:
			alreadyApplied++ // duplicate entry
		case sh.Primary != primary.Number || sh.Epoch != stored.GetEpoch() || !sh.InSync.Contains(target.Number) ||
			sh.AwaitsLinks():
			return refuse(StalePlan)
		}
	}
	switch {
	case alreadyApplied == len(e.GetShards()):
		return unchanged()
	case alreadyApplied > 0:
		return refuse(StalePlan)
	case e.GetLogVersion() != primary.LogVersion:
		return refuse(StaleEpoch)
	case target == primary || !target.AcceptsShards() || target.stopping() || primary.State == topology.Down ||
		e.GetTemporary() && !primary.Restarting:
		return refuse(IneligibleTarget)
	}
	for _, stored := range e.GetShards() {
		sh := &s.shards[stored.GetShard()]
		sh.Wanted = sh.Wanted.With(primary.Number)
		if sh.MoveTarget == target.Number && sh.SplitAt == 0 && !e.GetTemporary() {
			sh.Wanted = sh.MoveReplicas
		}
		sh.inheritSet(target, s.retainedReplicas(target, s.copyHolders(sh, primary)))
		sh.Epoch++
		sh.PreferredPrimary = 0
		sh.endMove()
		sh.SinceEpoch, sh.SourceMoveID = sh.Epoch, s.applied
		sh.Origin = topology.Origin{
			Kind: topology.OriginSwitchedOver, From: primary.IncarnationID,
			Base: topology.Base{Log: primary.IncarnationID, Position: e.GetPosition()},
		}
		if e.GetTemporary() {
			sh.PreferredPrimary = primary.Number
		}
	}
	s.advanceLogVersions(primary.Number, target.Number)
	return changed()
}

// copyHolders returns the members that have a copy of sh once primary has switched it over: its replicas, and primary
// itself unless it is about to stop. It omits the inherited replicas, because they may not have caught up with the
// shard's previous change of primary, and those that have restarted.
func (s *State) copyHolders(sh *shard, primary *Member) topology.MemberSet {
	return sh.InSync.Filter(func(n topology.MemberNumber) bool {
		if n == primary.Number {
			return !primary.Restarting
		}
		return sh.IsConfirmedOn(n) && primary.keptRunning(s.ByNumber(n))
	})
}

// replaceAfterSeconds returns how long the cluster waits for a restarting member to return.
func (s *State) replaceAfterSeconds() int64 {
	text, _ := s.Setting("replace-after")
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return n
	}
	return topology.DefaultReplaceAfter
}

// blocksHandoff reports whether the cluster should stop waiting for the restarting member m, because the wait keeps a
// leaving member from handing off its shards to an available third member. That happens in two cases:
//
//   - m is the preferred primary of one of the leaving member's shards.
//   - The leaving member is restarting, and so are all wanted replicas of one of its shards, including m.
func (s *State) blocksHandoff(m *Member) bool {
	isStaying := func(n topology.MemberNumber) bool { return !s.ByNumber(n).Restarting }
	isBlocked := func(sh shard) bool {
		primary := s.ByNumber(sh.Primary)
		return primary.State == topology.Leaving && (sh.PreferredPrimary == m.Number ||
			primary.Restarting && sh.Wanted.Contains(m.Number) && sh.Wanted.Filter(isStaying).Len() == 0)
	}
	return slices.ContainsFunc(s.shards, isBlocked) && s.find((*Member).AcceptsShards) != nil
}

// restartActions stops waiting for restarting members that do not return in time, and transfers leadership away from a
// leader that is restarting.
func (c *Controller) restartActions(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if !m.Restarting {
			continue
		}
		if since, down := c.downSince[m.RaftID]; down &&
			(v.waitedFor(m, since) >= 1000*s.replaceAfterSeconds() || m.BadDisk || s.blocksHandoff(m)) {
			actions = append(actions, Propose{
				NewGracefulRestart(m, true, v.At), fmt.Sprint("stop waiting for member ", m.Number, " to restart"),
			})
		}
		if to := c.nextLeader(s, v, c.desiredVoters(s, v)); m.RaftID == v.Raft.Self && to != 0 {
			actions = append(actions, Transfer{to})
		}
	}
	return actions
}
