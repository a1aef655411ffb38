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
// waited for RestoredReplicaDelay, or an operator has resumed it. No two nodes wait for each other, because a node does
// not wait for a replica that is itself waiting with a store that is no better.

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

// maxWaitSeconds keeps a limit in milliseconds from overflowing, whatever the value of replace-after.
const maxWaitSeconds = 1 << 40

// Resume lets the node with the given name join without the replicas that it is waiting for. It returns the wait that
// ends, or nil if the node is not waiting for a replica.
func (w *WaitingJoins) Resume(s *State, name string, now int64) *JoinWait {
	w.expire(s, now)
	if m := s.ByName(name); m != nil {
		if node := w.nodes[m.ID]; node != nil && node.wait != nil && node.wait.Reason.AwaitsReplica() {
			node.resumed = true
			return node.wait
		}
	}
	return nil
}
