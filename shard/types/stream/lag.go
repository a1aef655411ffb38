package stream

// lag returns the number of entries that a group has not read yet. ok is false if that cannot be determined.
func (s *Stream) lag(g *group) (n int64, ok bool) {
	if s.added == 0 || s.entries.n == 0 {
		return 0, true
	}
	if first := s.entries.edgeID(false); g.lastDelivered.Compare(first) < 0 && s.deleted.Compare(first) < 0 {
		return int64(s.entries.n), true
	}
	entriesRead := g.entriesRead
	if entriesRead == unknown || s.hasTombstonesFrom(g.lastDelivered) {
		entriesRead = s.entriesAddedUpTo(g.lastDelivered)
	}
	return s.added - entriesRead, entriesRead != unknown
}

// entriesReadAfter returns the number of entries that a group has read once it has moved on from last to the next
// entry, id. entriesRead is the number before.
func (s *Stream) entriesReadAfter(entriesRead int64, last, id ID) int64 {
	switch {
	case entriesRead != unknown && last.Compare(s.entries.edgeID(false)) >= 0 && !s.hasTombstonesFrom(last):
		return entriesRead + 1
	case s.added != 0:
		return s.entriesAddedUpTo(id)
	}
	return entriesRead
}

// hasTombstonesFrom reports whether an entry at or after id may have been deleted.
func (s *Stream) hasTombstonesFrom(id ID) bool {
	return s.entries.n > 0 && s.deleted != (ID{}) && id.Compare(s.deleted) <= 0
}

// entriesAddedUpTo returns how many entries had been added to the stream up to and including id. It returns the
// constant unknown if that cannot be determined.
func (s *Stream) entriesAddedUpTo(id ID) int64 {
	switch order := id.Compare(s.last); {
	case s.added == 0:
		return 0
	case order <= 0 && s.entries.n == 0:
		return s.added
	case id != (ID{}) && id.Compare(s.deleted) < 0:
		return unknown
	case order == 0:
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
