package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A primary that returns with less data must not replace a complete copy merely because it joins first. If its store is
// not intact, its join therefore waits while an in-sync replica with a journal is down. Once that replica is up, it is
// promoted or has left the set; see candidatesBeforeJoin. A replica that has only some of the shards receives those
// when the primary joins; see hasBetterCopy.
//
// Invariant: no store replaces a better in-sync replica of a shard, unless the store has only lost its tail and has
// waited for RestoredReplicaDelay, or an operator has resumed it. No two nodes wait for each other's replicas, because
// a node does not wait for a replica that is itself waiting with a store that is no better.

// hasBetterCopy reports whether a running member of sh's in-sync set has more of the shard than its primary, which is
// joining with the entry e.
func (s *State) hasBetterCopy(sh *shard, e *troupev1.CatalogJoin) bool {
	return s.ByNumber(sh.Primary).StoreCondition(e) != topology.StoreIntact &&
		slices.ContainsFunc(sh.Replicas().Members(), func(n topology.MemberNumber) bool {
			return s.isRunning(s.ByNumber(n)) && !slices.Contains(e.GetSkippedReplicas(), uint32(n))
		})
}

func isDown(m *Member) bool { return m.State == topology.Down }

// awaitedReplicas returns the absent replicas that must return before m's next incarnation can join with the entry e.
func (s *State) awaitedReplicas(m *Member, e *troupev1.CatalogJoin, absent func(*Member) bool) []*Member {
	if s.ShardCount(m.Number) == 0 || m.StoreCondition(e) == topology.StoreIntact || m.DiskID != 0 && !m.keepsStore(e) {
		return nil // In the last case, the join is refused with DiskMissing.
	}
	if s.canReplace(m, s.candidates(m, nil)) {
		return nil // Those replicas are about to be promoted.
	}
	return s.dataNodesWhere(func(replica *Member) bool {
		return m.hasInSyncStore(replica) && absent(replica) && replica.DiskID != 0 &&
			!slices.Contains(e.GetSkippedReplicas(), uint32(replica.Number)) && s.holdsShardOf(m, replica)
	})
}

// awaitBetterStore returns a wait if the node must wait for a replica. It lists in the node's join entry the replicas
// that need not be waited for.
func (w *WaitingJoins) awaitBetterStore(s *State, node *waitingNode, v View) *JoinWait {
	join := node.join
	join.SkippedReplicas = nil
	var replicas []*Member
	m := s.ByID(string(join.GetMember().GetId()))
	if m != nil {
		// A replica that has failed too must not receive shards merely because it has not been marked down yet.
		replicas = s.awaitedReplicas(m, join, func(r *Member) bool { return isDown(r) || !v.responsive(r) })
	}
	if len(replicas) == 0 {
		node.replicaWait, node.resumed = stopwatch{}, false
		return nil
	}
	if slices.ContainsFunc(replicas, v.Loads.isLoading) {
		node.replicaWait = stopwatch{}
	}
	condition, elapsed := m.StoreCondition(join), node.replicaWait.elapsed(v.Now)
	reason, limit := DamagedAwaitsReplica, int64(0)
	switch {
	case m.DiskID == 0:
		reason = EmptyAwaitsReplica
	case condition == topology.StoreLostTail:
		reason, limit = LostTailAwaitsReplica, 1000*min(RestoredReplicaDelay(s.replaceAfterSeconds()), maxWaitSeconds)
	}
	givesUp := node.resumed || limit != 0 && elapsed >= limit
	var awaited []*Member
	for _, replica := range replicas {
		other := w.joinOf(replica)
		noBetter := other != nil && (!replica.hasReplicaOnDisk(m, other) || replica.StoreCondition(other) >= condition)
		if givesUp || noBetter {
			join.SkippedReplicas = append(join.SkippedReplicas, uint32(replica.Number))
		} else {
			awaited = append(awaited, replica)
		}
	}
	if len(awaited) == 0 {
		return nil
	}
	return s.newJoinWait(node, reason, awaited, elapsed, limit)
}

// awaitLastCopies returns a wait if the node's join would empty a shard, or reopen it from a damaged store, while an
// absent member has a better copy on its disk. The wait has no time limit, unless nodes wait for each other after a
// power failure. One of them must then give up a copy, and an operator could do no better. An operator may still have
// the right directory for a damaged store, so that never gives up.
func (w *WaitingJoins) awaitLastCopies(s *State, node *waitingNode, v View) *JoinWait {
	var awaited []*Member
	m := s.ByID(string(node.join.GetMember().GetId()))
	if m != nil && !s.lacksDisk(m, node.join) && !s.rollsBackFirst(m, node.join) {
		awaited = w.lastCopyHolders(s, m, node, both(s.isRunning, v.responsive))
	}
	if len(awaited) == 0 {
		node.copyWait, node.resumedWithoutCopies = stopwatch{}, false
	}
	if len(awaited) == 0 || node.resumedWithoutCopies {
		return nil
	}
	elapsed := node.copyWait.elapsed(v.Now)
	if elapsed >= maxRequestAge && m.StoreCondition(node.join) != topology.StoreDamaged && w.isDeadlocked(s, m) {
		return nil
	}
	return s.newJoinWait(node, AwaitsStaleCopy, awaited, elapsed, 0)
}

// rollsBackFirst reports whether the join entry e can only make m roll its logs back, which may bring shards back.
func (s *State) rollsBackFirst(m *Member, e *troupev1.CatalogJoin) bool {
	return len(s.rollbackLimits(m, e)) > 0 && s.candidatesBeforeJoin(m, e) == nil
}

// isDeadlocked reports whether m and other joining nodes wait for each other's shard copies in a cycle, which no
// further join can break.
func (w *WaitingJoins) isDeadlocked(s *State, m *Member) bool {
	reached := map[string]bool{}
	for pending := []*Member{m}; len(pending) > 0; pending = pending[1:] {
		node := w.nodes[pending[0].ID]
		if node == nil || node.wait == nil || node.wait.Reason != AwaitsStaleCopy {
			return false
		}
		for _, name := range node.wait.For {
			if next := s.ByName(name); next != nil && !reached[name] {
				reached[name], pending = true, append(pending, next)
			}
		}
	}
	return reached[m.Name]
}

// lastCopyHolders returns the members for which awaitLastCopies makes node, the next incarnation of m, wait.
func (w *WaitingJoins) lastCopyHolders(s *State, m *Member, node *waitingNode, present func(*Member) bool) []*Member {
	store, awaited := s.returningStore(m, node.join), map[topology.MemberNumber]bool{}
	isPresent := func(n topology.MemberNumber) bool { return present(s.ByNumber(n)) }
	reported := w.reportedVersions(s)
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.Primary != m.Number || sh.Replicas().Filter(isPresent).Len() > 0 ||
			!store.damaged && (store.canContinue(i, sh) || sh.Stale.Filter(isPresent).Len() > 0) {
			continue
		}
		best, holders := store.salvaged[i], sh.Stale
		for _, n := range sh.Stale.Filter(isPresent).Members() {
			best = newest(best, sh.staleVersion(n))
		}
		if !best.exists() && !store.canContinue(i, sh) && !node.resumed {
			holders = holders.With(sh.Replicas().Members()...) // The wait for these may have had a time limit.
		}
		for _, n := range holders.Members() {
			version := sh.staleVersion(n)
			if versions, ok := reported[n]; ok {
				version = versions[i]
			}
			// The catalog would promote a member without a disk until it is marked down.
			holder := s.ByNumber(n)
			awaited[n] = awaited[n] || version.compare(best) > 0 && (holder.DiskID != 0 || !isDown(holder))
		}
	}
	return s.dataNodesWhere(func(holder *Member) bool { return awaited[holder.Number] })
}

// reportedVersions returns the versions on the disks of the members that are down and are asking to join.
func (w *WaitingJoins) reportedVersions(s *State) map[topology.MemberNumber]map[int]copyVersion {
	reported := map[topology.MemberNumber]map[int]copyVersion{}
	for _, m := range s.dataNodesWhere(isDown) {
		if join := w.joinOf(m); m.keepsStore(join) && len(s.rollbackLimits(m, join)) == 0 {
			reported[m.Number] = s.storedVersions(join)
		}
	}
	return reported
}

// lacksDisk reports whether m asks to join without the directory that holds its shards, and no replica can replace it.
func (s *State) lacksDisk(m *Member, e *troupev1.CatalogJoin) bool {
	return m.DiskID != 0 && !m.keepsStore(e) && s.ShardCount(m.Number) > 0 && s.candidatesBeforeJoin(m, e) == nil
}

// maxWaitSeconds keeps a limit in milliseconds from overflowing, whatever the value of replace-after.
const maxWaitSeconds = 1 << 40

// Resume lets the node with the given name join without the replicas that it is waiting for. It returns the wait that
// ends, or nil if the node is not waiting for a replica.
func (w *WaitingJoins) Resume(s *State, name string, now int64) *JoinWait {
	w.expire(s, now)
	if m := s.ByName(name); m != nil {
		if node := w.nodes[m.ID]; node != nil && node.wait != nil && node.wait.Reason.AwaitsReplica() {
			node.resumed, node.resumedWithoutCopies = true, node.wait.Reason == AwaitsStaleCopy
			return node.wait
		}
	}
	return nil
}
