package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// PatternChangeTimeout is how long a key pattern may be changing before the leader aborts the change, in milliseconds.
const PatternChangeTimeout = 60_000

// NewKeyPatterns returns an entry that installs next, which is the result of Begin, Commit or Abort on the current key
// patterns. The entry is refused with StaleEpoch if they have changed in the meantime.
//
// A commit asserts that no shard holds a matching key. It is refused in the same way unless the LayoutVersion of the
// topology is still layout, because a shard that has been reopened since it was searched may have older data.
func NewKeyPatterns(next *topology.KeyPatterns, layout uint64) *Entry {
	e := &troupev1.CatalogKeyPatterns{Next: []byte(next.Encode()), LayoutVersion: layout}
	return &Entry{Change: &troupev1.CatalogEntry_KeyPatterns{KeyPatterns: e}}
}

func (s *State) applyKeyPatterns(e *troupev1.CatalogKeyPatterns) Result {
	next, err := topology.DecodeKeyPatterns(string(e.GetNext()))
	switch current := s.slots.KeyPatterns(); {
	case err != nil:
		return refuse(Malformed)
	case next.Encode() == current.Encode():
		return unchanged() // The entry is a duplicate.
	case next.Version() != current.Version()+1:
		return refuse(StaleEpoch)
	case next.SameActive(current): // A change begins or is aborted.
	case current.Changing() == nil || !next.SameActive(current.Commit()):
		return refuse(Malformed)
	case e.GetLayoutVersion() != s.layoutVersion():
		return refuse(StaleEpoch)
	}
	s.slots = s.slots.WithKeyPatterns(next)
	return changed()
}

// decodeSlots decodes the ranges and the key patterns of a bootstrap entry or a snapshot.
func decodeSlots(firsts []uint32, keyPatterns []byte) (*topology.Slots, error) {
	slots, err := topology.NewSlots(firsts)
	if err != nil {
		return nil, err
	}
	patterns, err := topology.DecodeKeyPatterns(string(keyPatterns))
	if err != nil {
		return nil, err
	}
	return slots.WithKeyPatterns(patterns), nil
}

// patternChange records when the controller first saw a version of the key patterns.
type patternChange struct {
	version uint64
	since   int64
}

// abortPatternChange ends a change of the key patterns that its node may have abandoned, because shards refuse the
// matching keys until it ends. The catalog does not record that node, so any change of membership counts.
func (c *Controller) abortPatternChange(s *State, v View) []Action {
	patterns := s.slots.KeyPatterns()
	if patterns.Version() != c.patternChange.version {
		c.patternChange = patternChange{patterns.Version(), v.Now}
	}
	since := c.patternChange.since
	if patterns.Changing() == nil || c.membersChangedAt <= since && v.Now-since < PatternChangeTimeout {
		return nil
	}
	// The description omits the pattern, because diagnostics show it, and must not show parts of keys.
	return []Action{Propose{NewKeyPatterns(patterns.Abort(), 0), "abort the change of a key pattern"}}
}
