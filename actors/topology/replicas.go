package topology

import "slices"

// CanFailOver reports whether each of member n's shards has a running in-sync replica. If so and n is down, its shards
// are about to fail over. The result is false if n has no shards.
func (t *Topology) CanFailOver(n MemberNumber) bool { return t.ReplicaCount(n, nil) > 0 }

// RunningReplicas returns the in-sync replicas of a shard that are not down and have not restarted.
func (t *Topology) RunningReplicas(a *Assignment) MemberSet {
	primary := t.Member(a.Primary)
	return a.Replicas().Filter(func(n MemberNumber) bool {
		replica := t.Member(n)
		return primary != nil && replica != nil && replica.State != Down && !primary.HasRestoredReplica(replica)
	})
}

// ReplicaCount returns the smallest number of running in-sync replicas that any shard of the given primary has, or 0 if
// it has no shards. Unless include is nil, only the replicas that satisfy it count.
func (t *Topology) ReplicaCount(primary MemberNumber, include func(MemberNumber) bool) int {
	var counts []int
	for i := range t.Assignments {
		if a := &t.Assignments[i]; a.Primary == primary {
			replicas := t.RunningReplicas(a)
			if include != nil {
				replicas = replicas.Filter(include)
			}
			counts = append(counts, replicas.Len())
		}
	}
	if len(counts) == 0 {
		return 0
	}
	return slices.Min(counts)
}

// FaultTolerance returns how many members can fail without data loss, which is the smallest number of running in-sync
// replicas that any shard has.
func (t *Topology) FaultTolerance() int {
	tolerance := MaxReplicationFactor - 1
	for i := range t.Assignments {
		tolerance = min(tolerance, t.RunningReplicas(&t.Assignments[i]).Len())
	}
	return tolerance
}

// SyncingReplicas returns the wanted replicas of a shard that are receiving it, or are about to. A member that is down
// or in a graceful restart neither sends nor receives a shard.
func (t *Topology) SyncingReplicas(a *Assignment) MemberSet {
	isActive := func(n MemberNumber) bool {
		m := t.Member(n)
		return m != nil && m.State != Down && !m.Restarting
	}
	running := t.RunningReplicas(a)
	return a.Wanted.Filter(func(n MemberNumber) bool {
		return !running.Contains(n) && isActive(a.Primary) && isActive(n)
	})
}

// ReplicaTarget returns the number of replicas that each shard should have now: as many as the replication factor
// requires and the members that are up can provide, but at least one. It is 0 if replication is off, or if the cluster
// has only one data node.
func (t *Topology) ReplicaTarget() int {
	dataNodes, up := 0, 0
	for i := range t.Members {
		if !t.Members[i].Witness {
			dataNodes++
		}
		if t.Members[i].AcceptsShards() {
			up++
		}
	}
	if t.ReplicationFactor < 2 || dataNodes < 2 {
		return 0
	}
	return max(1, min(t.ReplicationFactor, up)-1)
}

// LacksReplicas reports whether operators should regard a shard as under-replicated. Unlike
// Assignment.IsUnderReplicated, it includes the replicas that are down or have no place. target is the ReplicaTarget.
func (t *Topology) LacksReplicas(a *Assignment, target int) bool {
	return target > 0 && (a.IsUnderReplicated() || t.RunningReplicas(a).Len() < target)
}

// InSyncReplicas returns the replicas of member n that are not down, have not restarted, and lack none of the shards
// that they should hold. Each holds at least one of n's shards, but need not hold them all.
func (t *Topology) InSyncReplicas(n MemberNumber) (replicas []*Member) {
	m := t.Member(n)
	if m == nil {
		return nil
	}
	for _, ref := range m.InSync {
		lacksShard := func(a Assignment) bool {
			return a.Primary == n && a.Wanted.Contains(ref.Member) && !a.InSync.Contains(ref.Member)
		}
		if replica := t.Member(ref.Member); replica != nil && m.HasInSyncReplica(replica) && replica.State != Down &&
			t.HoldsShardOf(n, ref.Member) && !slices.ContainsFunc(t.Assignments, lacksShard) {
			replicas = append(replicas, replica)
		}
	}
	return replicas
}

// IsUnderReplicated calls Assignment.IsUnderReplicated for a shard. It is false for a shard that is newer than t.
func (t *Topology) IsUnderReplicated(shard int) bool {
	return t.AssignmentOf(shard).IsUnderReplicated()
}

// HoldsShardOf reports whether member n is in the in-sync set of any shard of the given primary.
func (t *Topology) HoldsShardOf(primary, n MemberNumber) bool {
	return t.anyShardOf(primary, func(a *Assignment) bool { return a.InSync.Contains(n) })
}

// WantsReplicaOn reports whether any shard of the given primary should have a replica on member n.
func (t *Topology) WantsReplicaOn(primary, n MemberNumber) bool {
	return t.anyShardOf(primary, func(a *Assignment) bool { return a.Wanted.Contains(n) })
}

// HasStaleCopy reports whether member n is a stale member of any shard of the given primary.
func (t *Topology) HasStaleCopy(primary, n MemberNumber) bool {
	return t.anyShardOf(primary, func(a *Assignment) bool { return a.Stale.Contains(n) })
}

func (t *Topology) anyShardOf(primary MemberNumber, match func(*Assignment) bool) bool {
	for i := range t.Assignments {
		if a := &t.Assignments[i]; a.Primary == primary && match(a) {
			return true
		}
	}
	return false
}

// UnlinkedMoveReplicas returns the MoveReplicas of a shard that the move's target does not wait for yet.
func (t *Topology) UnlinkedMoveReplicas(a *Assignment) MemberSet {
	return a.MoveReplicas.Filter(func(n MemberNumber) bool {
		return t.Member(a.MoveTarget).InSyncReplicaOn(n).Member == 0
	})
}
