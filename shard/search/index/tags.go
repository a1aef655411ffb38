package index

import "github.com/RoaringBitmap/roaring/v2"

// tagsOfMatches returns the sorted tags that the matches have in a field.
func (s *search) tagsOfMatches(field int) (tags []string) {
	matches, exact := s.candidates()
	if first, ok := s.expiries.Min(); !exact || ok && first.value <= float64(s.view.Now) {
		matches = s.filter(matches, func(e *entry) bool {
			return !e.hasExpired(field, s.view.Now) && s.root.evaluate(s, e, false).matches
		})
	}
	space := tagsOf(field)
	s.scanTerms(nil, space, "", func(tag string) bool {
		if s.occursIn(matches, space.key(tag)) {
			tags = appendWithin(s, tags, tag)
		}
		return false
	})
	return tags
}

// occursIn reports whether any of the entries has a term.
func (s *search) occursIn(entries *roaring.Bitmap, key string) bool {
	id, found := s.findTerm(key)
	if !found {
		return false
	}
	list := &s.terms.at(id).postings
	occurs := list.countWithin(entries) > 0
	s.spend(lookupWork + list.work())
	return occurs
}
