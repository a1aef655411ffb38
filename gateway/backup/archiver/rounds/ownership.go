package rounds

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// An archive has one history. A cluster takes it over by creating the next manifest with itself as the owner.

const (
	// takeoverDelay is how long a manifest must be overdue before another cluster may take the archive over.
	takeoverDelay = time.Minute - idleInterval
	// fencedInterval is how often a cluster that may not write reads the archive again.
	fencedInterval = 5 * time.Second
	// maxFormerOwners limits Manifest.FormerOwners. A cluster without --dir adds one whenever it restarts.
	maxFormerOwners = 32
)

// own returns the newest manifest if this cluster has written it, possibly before a recovery, and nil otherwise.
func (l *Leader) own(v View) *archive.Manifest {
	if m := l.last; m != nil && m.Owner.Origin == v.Owner.Origin &&
		(m.Owner.ID == v.Owner.ID || m.Owner.Recoveries < v.Owner.Recoveries) {
		return m
	}
	return nil
}

// fencedBecause returns why the cluster must not write to the archive now, or "" if it may.
func (l *Leader) fencedBecause(v View) string {
	const needsNewURL = "; set backup-url to a new location"
	switch m := l.last; {
	case m == nil || l.own(v) != nil:
		return ""
	case m.Owner.Origin == v.Owner.Origin:
		return "the nodes that ran cluster recover have taken the archive over" + needsNewURL
	case slices.Contains(m.FormerOwners, v.Owner.Origin):
		return "another cluster has taken the archive over" + needsNewURL
	case m.Owner.Name != v.Owner.Name:
		return fmt.Sprintf("the archive belongs to a cluster named %.64q%s", m.Owner.Name, needsNewURL)
	case v.Following:
		return "the archive belongs to another cluster, and this cluster is importing or is a standby"
	case v.Elapsed-l.lastSeen < min(m.Interval, time.Hour)+takeoverDelay:
		return "the archive belongs to another cluster; this cluster takes it over once that has written nothing " +
			"for a minute"
	case !l.hasKeys:
		return "the archive belongs to another cluster, and this cluster has no keys; restore the archive, or write " +
			"a key to take it over"
	}
	return ""
}

// recordOwner fills in the part of a new manifest that concerns its owner.
func (l *Leader) recordOwner(v View, m *archive.Manifest) {
	switch last := l.last; {
	case last == nil:
		m.OwnedSince = m.Number
		addEvent(m, archive.OwnerEvent, "Cluster %s began the archive", m.Owner.Name)
	case l.own(v) == nil:
		m.OwnedSince = m.Number
		kept := last.FormerOwners[max(0, len(last.FormerOwners)-maxFormerOwners+1):]
		m.FormerOwners = append(slices.Clone(kept), last.Owner.Origin)
		addEvent(m, archive.OwnerEvent, "A new cluster named %s took the archive over", m.Owner.Name)
	default:
		m.OwnedSince, m.FormerOwners = last.OwnedSince, last.FormerOwners
		if last.Owner != m.Owner {
			addEvent(m, archive.OwnerEvent, "Cluster %s was recovered from a loss of quorum", m.Owner.Name)
		}
	}
}
