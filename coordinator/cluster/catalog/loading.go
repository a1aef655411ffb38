package catalog

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
)

// A member is down while its next incarnation loads its data, which takes time in proportion to that data. No time
// limit on a wait for the member runs while the load advances. A load advances only by getting further than all earlier
// attempts, so a node that keeps crashing halfway is replaced like any other.

// maxLoadPause is how long a load may read nothing and still count as advancing, in milliseconds.
const maxLoadPause = 30_000

// LoadProgress is the number of bytes that a process has read from its store, and an estimate of the final number.
type LoadProgress struct{ Bytes, Total int64 }

// String returns a text such as "40% of 1200 MiB".
func (p LoadProgress) String() string {
	return fmt.Sprintf("%d%% of %d MiB", min(100*p.Bytes/max(p.Total, 1), 99), (p.Total+1<<20-1)>>20)
}

// loadingReport is what the leader knows about the load of a member. Times are on the leader's monotonic clock.
type loadingReport struct {
	previous topology.IncarnationID // the member's ID in the catalog at the time
	latest   LoadProgress
	furthest int64 // the highest LoadProgress.Bytes
	active   bool  // the load was advancing at the last report or call to expireLoading

	began, reportedAt     int64
	advancedAt, changedAt int64 // when furthest and latest last changed
}

// ReportLoading records the progress of m's next incarnation.
func (l *Loads) ReportLoading(m *Member, p LoadProgress, now int64) {
	if l.loading == nil {
		l.loading = map[topology.MemberNumber]*loadingReport{}
	}
	r := l.loadingOf(m)
	if r == nil {
		r = &loadingReport{previous: m.IncarnationID, began: now, advancedAt: now, changedAt: now}
		l.loading[m.Number] = r
	}
	if p.Bytes > r.furthest {
		r.furthest, r.advancedAt = p.Bytes, now
	}
	if p != r.latest {
		r.changedAt = now
	}
	r.latest, r.reportedAt = p, now
	l.expireLoading(now)
}

// expireLoading notes which loads have stopped advancing. l may be nil.
func (l *Loads) expireLoading(now int64) {
	if l == nil {
		return
	}
	for _, r := range l.loading { // Iteration order does not affect the result.
		r.active = now-r.reportedAt <= maxRequestAge && now-r.advancedAt <= maxLoadPause
	}
}

// loadingOf returns the report about m's next incarnation, or nil if there is none. l may be nil.
func (l *Loads) loadingOf(m *Member) *loadingReport {
	if l == nil || l.loading[m.Number] == nil || l.loading[m.Number].previous != m.IncarnationID {
		return nil
	}
	return l.loading[m.Number]
}

// isLoading reports whether m's next incarnation is loading and advances, or has only just finished.
func (l *Loads) isLoading(m *Member) bool {
	r := l.loadingOf(m)
	return r != nil && r.active
}

// waitedFor returns how many milliseconds count of a wait for m that began at since.
func (v *View) waitedFor(m *Member, since int64) int64 {
	switch r := v.Loads.loadingOf(m); {
	case r == nil:
		return v.Now - since
	case r.active:
		return 0
	default:
		return v.Now - max(since, r.advancedAt)
	}
}

// loadingMembers returns the members that are loading and have not asked to join yet.
func (w *WaitingJoins) loadingMembers(s *State, loads *Loads) []*Member {
	return s.dataNodesWhere(func(m *Member) bool { return loads.isLoading(m) && w.joinOf(m) == nil })
}

// loadingWaits describes the loads that are running. It includes those that repeat an earlier attempt, because an
// operator must not be told to restart such a node.
func (w *WaitingJoins) loadingWaits(s *State, loads *Loads, now int64) (waits []JoinWait) {
	for i := range s.members {
		m := &s.members[i]
		r := loads.loadingOf(m)
		if r != nil && now-r.reportedAt <= maxRequestAge && now-r.changedAt <= maxLoadPause && w.joinOf(m) == nil {
			waits = append(waits, JoinWait{
				Node: m.Name, Shards: s.ShardCount(m.Number), Reason: Loading, Elapsed: now - r.began, Loaded: r.latest,
			})
		}
	}
	return waits
}
