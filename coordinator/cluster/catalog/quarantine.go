package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

const (
	// minQuarantineTime is how long a quarantined member must have been fast before it gets data again, in
	// milliseconds.
	minQuarantineTime = 30_000
	// maxQuarantineDoublings limits how often that time doubles for repeated quarantines.
	maxQuarantineDoublings = 7
	// quarantineMemory is how long after the end of a quarantine the next one counts as repeated, in milliseconds.
	quarantineMemory = 3_600_000
)

// quarantine is the current or the last quarantine. The catalog has only one, so it relieves one member at a time.
type quarantine struct {
	topology.Quarantine
	version uint64 // the number of changes so far
	at      int64  // of the last change, in Unix milliseconds
	// repeats counts the consecutive quarantines that began within quarantineMemory of their predecessor. It covers all
	// members, so that it also slows down a problem that follows the shards from one node to the next.
	repeats uint32
}

// probationTime returns how long the member must have been fast before its quarantine ends, in milliseconds.
func (q *quarantine) probationTime() int64 { return minQuarantineTime << q.repeats }

func (q *quarantine) encode() *troupev1.CatalogQuarantine {
	if q.version == 0 {
		return nil
	}
	return &troupev1.CatalogQuarantine{
		Member: uint32(q.Member), Forced: q.Forced, Version: q.version, At: q.at, Repeats: q.repeats,
	}
}

// decodeQuarantine is the inverse of encode. ok is false if e is out of range or names no member of s.
func (s *State) decodeQuarantine(e *troupev1.CatalogQuarantine) (q quarantine, ok bool) {
	n := topology.MemberNumber(e.GetMember())
	q = quarantine{topology.Quarantine{Member: n, Forced: e.GetForced()}, e.GetVersion(), e.GetAt(), e.GetRepeats()}
	return q, e.GetMember() <= MaxMembers && (n == 0 || s.ByNumber(n) != nil) && q.repeats <= maxQuarantineDoublings
}

// newQuarantine returns the entry that begins, forces or ends a quarantine. It is refused if another such entry is
// applied first.
func (s *State) newQuarantine(to topology.Quarantine, at int64) *Entry {
	last := &s.quarantine
	next := quarantine{to, last.version + 1, at, last.repeats}
	if last.Member == 0 {
		next.repeats = min(last.repeats+1, maxQuarantineDoublings)
		if last.version == 0 || at-last.at >= quarantineMemory {
			next.repeats = 0
		}
	}
	return &Entry{Change: &troupev1.CatalogEntry_Quarantine{Quarantine: next.encode()}}
}

func (s *State) applyQuarantine(e *troupev1.CatalogQuarantine) Result {
	next, ok := s.decodeQuarantine(e)
	switch {
	case !ok:
		return refuse(Malformed)
	case next.version != s.quarantine.version+1:
		return refuse(StalePlan)
	}
	s.quarantine = next
	return changed()
}

func (s *State) isQuarantined(m *Member) bool { return m.Number == s.quarantine.Member }
