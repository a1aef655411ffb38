package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A replica with a disk stays in its in-sync sets when its process ends, and is then called a restored replica. A
// running primary soon drops it, because it cannot commit until then. A primary that has failed as well cannot, so the
// replica's disk keeps counting as a complete copy.
//
// Invariant: a restored replica that is not down has joined with an intact store that holds the log. Each of its joins
// raises the log's version, so a seal's reports come from the incarnations that the catalog knows.
//
// A restored replica is promoted only if its primary stays down (see RestoredReplicaDelay), returns with a store that
// is not intact, or is removed. Otherwise every restart of the whole cluster would become a series of failovers.

// minRestoredReplicaDelay is the lower limit of RestoredReplicaDelay, in seconds. It gives nodes that were started
// together the time to join.
const minRestoredReplicaDelay = 5

// RestoredReplicaDelay returns for how many seconds a restored replica must have been up before it replaces a primary
// that is down. replaceAfter is the value of the setting replace-after.
func RestoredReplicaDelay(replaceAfter int64) int64 {
	return max(replaceAfter, minRestoredReplicaDelay)
}

// hasInSyncStore reports whether replica is in m's in-sync set, whether or not it has restarted since it was added.
func (m *Member) hasInSyncStore(replica *Member) bool {
	return m.waitsFor(replica.Number)
}

// keepStoreInSync records that m has been failed over. It stays in the in-sync sets of other members until its next
// join shows what its store holds, unless it has no disk or its disk is bad.
func (s *State) keepStoreInSync(m *Member) {
	if m.DiskID == 0 || m.BadDisk {
		s.dropReplicasOn(m.Number)
		return
	}
	s.abandonLinksTo(m.Number)
	for i := range s.members {
		if primary := &s.members[i]; primary.hasInSyncStore(m) {
			primary.LogVersion = s.applied
		}
	}
}

// hasReplicaOnDisk reports whether m, which is joining with the entry e, has the replica for which it is listed in
// primary's in-sync set. That replica may lack records if the store is not intact.
func (m *Member) hasReplicaOnDisk(primary *Member, e *troupev1.CatalogJoin) bool {
	return primary.hasInSyncStore(m) && m.keepsStore(e) && hasReplicaLog(e, primary.IncarnationID)
}

// hasAnyReplicaOnDisk reports whether hasReplicaOnDisk is true for any primary.
func (s *State) hasAnyReplicaOnDisk(m *Member, e *troupev1.CatalogJoin) bool {
	return s.find(func(primary *Member) bool { return m.hasReplicaOnDisk(primary, e) }) != nil
}

// classifyReplicas decides what becomes of the replicas of m, whose next incarnation is joining with the entry e. A
// replica stays in sync if the store is intact and has the log. Otherwise it leaves the sets; see verifyStale.
func (s *State) classifyReplicas(m *Member, e *troupev1.CatalogJoin) {
	intact := m.StoreCondition(e) == topology.StoreIntact && !m.BadDisk
	s.abandonLinksTo(m.Number)
	for i := range s.members {
		primary := &s.members[i]
		if !primary.hasInSyncStore(m) {
			continue
		}
		primary.LogVersion = s.applied
		if !intact || !m.hasReplicaOnDisk(primary, e) {
			s.dropReplica(primary, m.Number)
		}
	}
	s.pruneSets()
	s.verifyStale(m, e)
}

// hasReplicaLog reports whether a joining member's disk holds a replica of the given incarnation's log.
func hasReplicaLog(e *troupev1.CatalogJoin, id topology.IncarnationID) bool {
	return slices.ContainsFunc(e.GetReplicaLogs(), func(p *troupev1.CatalogPosition) bool {
		return p.GetIncarnationId() == uint32(id)
	})
}

// successorsAtJoin returns a predicate that accepts the replicas that take precedence over m's own store, with which m
// is joining in the entry e. An intact store yields only to a replica that kept running.
func (m *Member) successorsAtJoin(e *troupev1.CatalogJoin) func(*Member) bool {
	if m.StoreCondition(e) == topology.StoreIntact {
		return m.keptRunning
	}
	return func(*Member) bool { return true }
}

// hasWaitedForPrimary reports whether replica has been up for RestoredReplicaDelay, without primary loading.
func (c *Controller) hasWaitedForPrimary(s *State, v View, replica, primary *Member) bool {
	since, up := c.upSince[replica.Incarnation]
	return up && v.waitedFor(primary, since)/1000 >= RestoredReplicaDelay(s.replaceAfterSeconds())
}
