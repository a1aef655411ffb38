package stream

// lag returns how many entries a group has not read yet; false: that is not known.
func (s *Stream) lag(g *group) (n int64, ok bool) {
	if s.added == 0 {
		return 0, true
	}
	read := g.entriesRead
	if read == unknown || s.hasTombstonesFrom(g.lastDelivered) {
		read = s.entriesAddedUpTo(g.lastDelivered)
	}
	return s.added - read, read != unknown
}

// deletedFrom tells whether an entry may have been deleted that was at id or behind it.
func (s *Stream) hasTombstonesFrom(id ID) bool {
	return s.entries.n > 0 && s.deleted != (ID{}) && s.entries.edgeID(false).Compare(s.deleted) <= 0 && id.Compare(s.deleted) <= 0
}

// addedUpTo returns how many entries the stream had when id was its last, or unknown.
func (s *Stream) entriesAddedUpTo(id ID) int64 {
	switch at := id.Compare(s.last); {
	case s.added == 0:
		return 0
	case at == 0, at < 0 && s.entries.n == 0:
		return s.added
	case at > 0:
		return unknown
	}
	first := s.entries.edgeID(false)
	if s.deleted != (ID{}) && s.deleted.Compare(first) >= 0 {
		return unknown
	}
	switch before := s.added - int64(s.entries.n); id.Compare(first) {
	case -1:
		return before
	case 0:
		return before + 1
	}
	return unknown
}
