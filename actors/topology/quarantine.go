package topology

import "slices"

// Quarantine names the member, if any, that is given no data because it is much slower than the others.
type Quarantine struct {
	Member MemberNumber // 0 if there is none
	// Forced is set once the cluster no longer waits for an orderly handoff. The member is then failed over, and its
	// replicas are dropped before their replacements are in sync.
	Forced bool
}

// IsRelieved reports whether member n is quarantined and has given up all of its shards and replicas.
func (t *Topology) IsRelieved(n MemberNumber) bool {
	return n != 0 && t.Quarantine.Member == n &&
		!slices.ContainsFunc(t.Assignments, func(a Assignment) bool { return a.InSync.Contains(n) }) &&
		!slices.ContainsFunc(t.Members, func(m Member) bool { return m.InSyncReplicaOn(n).Member != 0 })
}
