package stream

// lag returns the number of entries that a group has not read yet. ok is false if that cannot be determined.
func (s *Stream) lag(g *group) (n int64, ok bool) {
	if s.added == 0 {
		return 0, true
	}
	entriesRead := g.entriesRead
	if entriesRead == unknown || s.hasTombstonesFrom(g.lastDelivered) {
		entriesRead = s.entriesAddedUpTo(g.lastDelivered)
	}
	return s.added - entriesRead, entriesRead != unknown
}

// hasTombstonesFrom reports whether an entry at or after id may have been deleted.
func (s *Stream) hasTombstonesFrom(id ID) bool {
	return s.entries.n > 0 && s.deleted != (ID{}) && s.entries.edgeID(false).Compare(s.deleted) <= 0 &&
		id.Compare(s.deleted) <= 0
}

// entriesAddedUpTo returns how many entries had been added to the stream up to and including id. It returns the
// constant unknown if that cannot be determined.
func (s *Stream) entriesAddedUpTo(id ID) int64 {
	switch order := id.Compare(s.last); {
	case s.added == 0:
		return 0
	case order == 0, order < 0 && s.entries.n == 0:
		return s.added
	case order > 0:
		return unknown
	}
	first := s.entries.edgeID(false)
	if s.deleted != (ID{}) && s.deleted.Compare(first) >= 0 {
		return unknown
	}
	switch trimmed := s.added - int64(s.entries.n); id.Compare(first) {
	case -1:
		return trimmed
	case 0:
		return trimmed + 1
	}
	return unknown
}
