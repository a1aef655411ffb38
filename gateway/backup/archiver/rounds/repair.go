package rounds

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// baseInterval limits the time between rounds while restore points depend on new base backups.
const baseInterval = 2 * time.Second

// upkeep holds the results of the work that runs beside the rounds. Each new manifest takes what still applies to it,
// so a failed round loses nothing.
type upkeep struct {
	defects  []archive.Defect // only those that affect the newest manifest
	readBack time.Time
	usage    Usage
}

// Owned returns the archive's ID, and its newest manifest if this cluster owns it. The caller must not modify that.
func (l *Leader) Owned(v View) (archiveID uint64, _ *archive.Manifest) { return l.archiveID, l.own(v) }

// Audited delivers defects of a manifest that Owned has returned. The next manifest asks for base backups of the ranges
// that they affect.
func (l *Leader) Audited(defects []archive.Defect) {
	for _, d := range defects {
		known := slices.ContainsFunc(l.upkeep.defects, func(other archive.Defect) bool {
			return other.Name == d.Name && other.First == d.First
		})
		if !known {
			l.upkeep.defects, l.hurried = append(l.upkeep.defects, d), true
		}
	}
}

// ReadBack records that all objects of the manifest with the given time have been read.
func (l *Leader) ReadBack(at time.Time) { l.upkeep.readBack = at }

// Measured delivers the archive's usage, which the next announcement includes.
func (l *Leader) Measured(u Usage) { l.upkeep.usage = u }

// dropRepairedDefects forgets the defects that do not affect a manifest which this Leader has created.
func (l *Leader) dropRepairedDefects(m *archive.Manifest) {
	u := &l.upkeep
	u.defects = slices.DeleteFunc(u.defects, func(d archive.Defect) bool {
		return d.Blob != m.State.Blob && !slices.ContainsFunc(m.Ranges, func(r archive.Range) bool {
			return d.Affects(&r)
		})
	})
}

// applyUpkeep completes a new manifest that has its ranges.
func (l *Leader) applyUpkeep(m *archive.Manifest) {
	u := &l.upkeep
	if u.readBack.After(m.ReadBack) {
		m.ReadBack = u.readBack
	}
	for i := range u.defects {
		recordDefect(m, &u.defects[i])
	}
	if m.Repair.Pending() && m.IsPoint() && !awaitsBases(m) {
		m.Repair.Finished = m.Time
		addEvent(m, archive.DamageEvent, "The damage was repaired, but earlier points may not be restorable")
	}
}

// recordDefect makes a new manifest ask for whatever replaces a damaged object, if it needs that object.
func recordDefect(m *archive.Manifest, d *archive.Defect) {
	affected := d.Blob == m.State.Blob
	if affected {
		m.State.Digest = "" // The state is stored again, because it seems to have changed.
	}
	for i := range m.Ranges {
		if r := &m.Ranges[i]; d.Affects(r) {
			affected = true
			if r.RenewFrom <= d.Manifest {
				r.RenewFrom = m.Number
			}
		}
	}
	if affected && !m.Repair.Pending() {
		m.Repair = archive.Repair{Cause: d.Error()}
		addEvent(m, archive.DamageEvent, "The cluster found that %s", m.Repair.Cause)
	}
}

// awaitsBases reports whether a manifest has a range that must get a base backup soon.
func awaitsBases(m *archive.Manifest) bool {
	return slices.ContainsFunc(m.Ranges, func(r archive.Range) bool { return !r.HasBase() || r.RenewFrom != 0 })
}

// nextRound returns when the round after the current one is due.
func (l *Leader) nextRound(v View) time.Duration {
	if awaitsBases(l.last) {
		return l.round.began + min(v.Interval, baseInterval)
	}
	return l.round.began + v.Interval
}
