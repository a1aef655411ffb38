package rounds

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// A range gets a new base backup once its changes since the last one are maxChangesAge old, or exceed both
// minChangesBytes and the size of that backup. This bounds the work of a restore.
const (
	maxChangesAge   = 24 * time.Hour
	minChangesBytes = 64 << 20
)

// maxManifestEvents keeps a manifest within the size that readers accept.
const maxManifestEvents = 512

// continued returns the range of the newest manifest that a shard may continue, or nil if there is none. Shard numbers
// mean nothing across owners, so only slots are compared.
func (l *Leader) continued(v View, topo *topology.Topology, shard int) *archive.Range {
	r := l.own(v).Covering(topo.Range(shard))
	if r == nil || l.last.IsTakeover() || topo.Assignments[shard].LostBefore > r.LostBefore {
		return nil
	}
	return r
}

func (l *Leader) plan(v View, shard int) Plan {
	p := Plan{Shard: shard, Epoch: v.Topology.Assignments[shard].Epoch}
	if r := l.continued(v, v.Topology, shard); r != nil {
		p.Archived, p.BaseFrom = new(r.End), baseFrom(r, l.last.Time)
	}
	return p
}

// baseFrom returns the value of Plan.BaseFrom for a range. A new base backup never needs an earlier manifest than the
// one that it replaces, which archive.Prune relies on.
func baseFrom(r *archive.Range, now time.Time) uint64 {
	if !r.HasBase() {
		return r.Since
	}
	if r.RenewFrom != 0 {
		return r.RenewFrom
	}
	tooOld := r.FirstChanges.Number != 0 && now.Sub(r.FirstChanges.Time) >= maxChangesAge
	if tooOld || r.End.Offset-r.Base.Position.Offset > max(minChangesBytes, r.Base.Length) {
		return r.FirstChanges.Number
	}
	return 0
}

// nextManifest builds the manifest of a round from the results of its uploads.
func (l *Leader) nextManifest(v View, results []Result) *archive.Manifest {
	m := l.last.Successor(l.round.time)
	m.Round, m.Interval, m.Loading = l.round.id, max(v.Interval, idleInterval), l.round.loading
	m.RetentionPeriod = v.Retention
	l.publishRetention(m)
	l.recordOwner(v, m)
	l.recordLosses(v, m)
	l.recordVersion(v, m)
	if last := l.own(v); m.Loading && last != nil && !last.Loading {
		addEvent(m, archive.ImportEvent, "An import or a restore began to replace the keys")
	}
	m.Events = append(m.Events, l.events...)
	l.addRanges(v, m, results)
	l.applyUpkeep(m)
	m.Events = m.Events[:min(len(m.Events), maxManifestEvents)]
	if m.IsPoint() {
		m.LastPoint = m.Stamp
		if m.Retention.Oldest.Number == 0 {
			m.Retention = archive.Retention{Oldest: m.Stamp, Horizon: m.Time, Advanced: m.Time}
		}
	}
	// Times order the manifests as their numbers do (backup.md, invariant 6).
	if invariants.Enabled && l.last != nil && m.Time.Sub(l.last.Time) < time.Millisecond {
		panic(fmt.Sprintf("rounds: manifest %d at %v follows one at %v", m.Number, m.Time, l.last.Time))
	}
	// A round never changes the owner (backup.md, invariant 10).
	if invariants.Enabled && l.fenced(v) {
		panic(fmt.Sprintf("rounds: manifest %d would continue the archive of another cluster", m.Number))
	}
	return m
}

func addEvent(m *archive.Manifest, kind archive.EventKind, format string, args ...any) {
	m.Events = append(m.Events, archive.Event{Time: m.Time, Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// recordLosses adds an event for each data loss that the archive does not know yet.
func (l *Leader) recordLosses(v View, m *archive.Manifest) {
	if last := l.own(v); last != nil && last.Owner == v.Owner { // Loss IDs may restart after a recovery.
		m.LastLoss = last.LastLoss
	}
	for _, loss := range l.round.topology.Losses {
		if loss.ID > m.LastLoss {
			m.LastLoss = loss.ID
			addEvent(m, archive.LossEvent, "Data loss %d (%v) affected %d shards", loss.ID, loss.Kind, loss.Shards)
			if last := l.own(v); last != nil {
				m.Events[len(m.Events)-1].RestoreTo = last.LastPoint.Time
			}
		}
	}
}

// recordVersion sets the cluster version, and adds an event if it has risen. It uses the current topology, because the
// nodes may have begun to use a new format since the round started.
func (l *Leader) recordVersion(v View, m *archive.Manifest) {
	m.ClusterVersion = v.Topology.ClusterVersion
	if last := l.own(v); last != nil && m.ClusterVersion > last.ClusterVersion {
		addEvent(m, archive.UpgradeEvent, "An upgrade raised the cluster version to %d", m.ClusterVersion)
		m.Events[len(m.Events)-1].RestoreTo = last.LastPoint.Time
	}
}

// addRanges adds what the nodes have uploaded.
func (l *Leader) addRanges(v View, m *archive.Manifest, results []Result) {
	gaps := 0
	for i, result := range results {
		for j, report := range result.Shards {
			if report.Section.Length > 0 && report.Section.Blob == (archive.Blob{}) {
				report.Section.Offset += int64(len(m.Inline))
			}
			r := l.nextRange(v, m.Stamp, l.round.nodes[i].Shards[j], report)
			if r.Since == m.Number {
				gaps++
			}
			m.Ranges = append(m.Ranges, r)
		}
		m.Inline = append(m.Inline, result.Inline...)
		m.Events = append(m.Events, result.Events...)
	}
	slices.SortFunc(m.Ranges, func(a, b archive.Range) int { return a.First - b.First })
	if gaps > 0 && l.last != nil && !l.last.IsTakeover() {
		addEvent(m, archive.GapEvent, "The history of %d of %d shards has a gap", gaps, len(m.Ranges))
	}
}

func (l *Leader) nextRange(v View, next archive.Stamp, plan Plan, report Report) archive.Range {
	topo := l.round.topology
	r := archive.Range{End: report.End, LostBefore: topo.Assignments[plan.Shard].LostBefore, Since: next.Number}
	r.First, r.Slots = topo.Range(plan.Shard)
	previous := l.continued(v, topo, plan.Shard)
	if previous == nil || !report.Continues {
		return r
	}
	r.Since, r.Section, r.Base, r.FirstChanges = previous.Since, report.Section, previous.Base, previous.FirstChanges
	firstChanges := next
	if plan.BaseFrom != 0 && report.Base.Blob.Manifest >= plan.BaseFrom {
		r.Base, r.FirstChanges, firstChanges.Number = report.Base, archive.Stamp{}, report.Base.Blob.Manifest+1
	} else {
		r.RenewFrom = previous.RenewFrom
	}
	if r.HasBase() && r.FirstChanges.Number == 0 && r.End != r.Base.Position {
		r.FirstChanges = firstChanges
	}
	return r
}
