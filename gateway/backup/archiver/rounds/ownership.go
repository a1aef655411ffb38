package rounds

import (
	"time"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// A Leader never takes an archive over. It only finds out that an operator has; see archive.Archive.TakeOver.

const (
	// fencedInterval is how often a cluster that may not write reads the archive again.
	fencedInterval = 5 * time.Second
	// ownerCheckInterval is how often the owner reads the archive while it creates no manifest, so that it learns of a
	// promotion even with a long backup-interval.
	ownerCheckInterval = idleInterval + fencedInterval
)

// own returns the newest manifest if this cluster owns the archive, and nil otherwise.
func (l *Leader) own(v View) *archive.Manifest {
	if l.fenced(v) {
		return nil
	}
	return l.last
}

// fenced reports whether the archive belongs to another cluster.
func (l *Leader) fenced(v View) bool { return l.last != nil && !l.last.OwnedBy(v.Owner) }

// ownership describes the archive's owner. It returns the zero value if there is no manifest.
func (l *Leader) ownership(v View) Ownership {
	m := l.last
	if m == nil {
		return Ownership{}
	}
	return Ownership{
		ID: m.OwnerID(), Name: m.Owner.Name, Point: m.LastPoint.Time,
		Active: v.Now.Sub(m.Time)-ownerCheckInterval < m.Interval, TakenAt: m.TakeoverFrom(v.Owner).Time,
	}
}

// PromotedAt returns when a standby of this cluster was promoted, or zero if the archive shows no such promotion.
func (l *Leader) PromotedAt(v View) time.Time {
	if l.fenced(v) {
		if t := l.last.TakeoverFrom(v.Owner); t.Promotion {
			return t.Time
		}
	}
	return time.Time{}
}

// recordOwner names this cluster in a new manifest.
func (l *Leader) recordOwner(v View, m *archive.Manifest) {
	if l.last == nil {
		addEvent(m, archive.OwnerEvent, "Cluster %s began the archive", v.Owner.Name)
	} else if m.Owner != v.Owner {
		addEvent(m, archive.OwnerEvent, "Cluster %s was recovered from a loss of quorum", v.Owner.Name)
	}
	m.Owner = v.Owner
}
