package restore

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// Selection chooses the keys and function libraries to restore. The zero value selects everything. Otherwise keys are
// selected only if one of the first three fields is set, and must satisfy each that is.
type Selection struct {
	Databases []int
	Patterns  []string // glob patterns, of which a key must match one
	Slots     *dump.SlotSet
	Libraries []string // glob patterns, of which a library's name must match one
}

// IsAll reports whether s is the zero value.
func (s *Selection) IsAll() bool { return !s.limitsKeys() && s.Libraries == nil }

func (s *Selection) limitsKeys() bool {
	return s.Databases != nil || s.Patterns != nil || s.Slots != nil
}

// HasKeys reports whether any key can be selected.
func (s *Selection) HasKeys() bool { return s.limitsKeys() || s.IsAll() }

// HasLibraries reports whether any function library can be selected.
func (s *Selection) HasLibraries() bool { return s.Libraries != nil || s.IsAll() }

// HasIndexes reports whether the search indexes are selected. They belong to slot 0 of database 0.
func (s *Selection) HasIndexes() bool {
	return s.HasDatabase(0) && s.Patterns == nil && (s.Slots == nil || s.Slots.Has(0))
}

// HasDatabase reports whether any key of a database can be selected.
func (s *Selection) HasDatabase(db int) bool {
	return s.HasKeys() && (s.Databases == nil || slices.Contains(s.Databases, db))
}

// HasKey reports whether a key is selected. placement determines its slot.
func (s *Selection) HasKey(db int, key []byte, placement *topology.KeyPatterns) bool {
	return s.HasDatabase(db) && (s.Patterns == nil || matchesAny(s.Patterns, key)) &&
		(s.Slots == nil || s.Slots.Has(int(slot.Under(placement, key))))
}

// HasLibrary reports whether the function library with the given name is selected.
func (s *Selection) HasLibrary(name string) bool {
	return s.IsAll() || matchesAny(s.Libraries, []byte(name))
}

// SelectLibraries returns the source code of the selected libraries. It overwrites its argument.
func (s *Selection) SelectLibraries(codes []string) []string {
	return slices.DeleteFunc(codes, func(code string) bool {
		name, _ := script.LibraryName(code) // A node refuses a library without a name when it is loaded.
		return !s.HasLibrary(name)
	})
}

// slotsOf returns the slots of a range in which keys can be selected.
func (s *Selection) slotsOf(r *archive.Range) *dump.SlotSet {
	slots := &dump.SlotSet{}
	for i := r.First; i < r.First+r.Slots; i++ {
		if s.HasKeys() && (s.Slots == nil || s.Slots.Has(i)) {
			slots.Add(i, 1)
		}
	}
	return slots
}

func matchesAny(patterns []string, name []byte) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return p == "*" || glob.Match([]byte(p), name, false) })
}
