package index

import (
	"cmp"
	"strings"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// ranked is a match with the value that it is sorted by.
type ranked struct {
	entry *entry
	score float64
	value Value
}

// ranking keeps the best matches. Whenever it has twice as many as it needs, it sorts them and drops the worse half.
type ranking struct {
	search     *search
	limit      int // above 0
	descending bool
	best       []ranked
	isTrimmed  bool // The first limit elements are sorted, so a match must beat the last of them.
}

// newRanking returns an empty ranking for a number of candidates. With the usual limit, it never has to grow.
func (s *search) newRanking(candidates, limit int, descending bool) ranking {
	const usualLimit = 10
	best := make([]ranked, 0, min(candidates, 2*min(limit, usualLimit)))
	return ranking{search: s, limit: limit, descending: descending, best: best}
}

func (r *ranking) compare(a, b ranked) int {
	order := cmp.Compare(a.value.Number, b.value.Number)
	if a.value.Kind == Text {
		order = r.search.compareText(a.value.Text, b.value.Text)
	}
	switch {
	case a.value.Kind != b.value.Kind:
		return cmp.Compare(b.value.Kind, a.value.Kind)
	case order == 0:
		return r.search.compareText(a.entry.key, b.entry.key)
	case r.descending:
		return -order
	}
	return order
}

func (s *search) compareText(a, b string) int {
	const comparedBytesPerUnit = 512
	if units := min(len(a), len(b)) / comparedBytesPerUnit; units > 0 {
		s.spend(units)
	}
	return strings.Compare(a, b)
}

func (r *ranking) offer(match ranked) {
	if r.isTrimmed && r.compare(match, r.best[r.limit-1]) >= 0 {
		return
	}
	r.best = appendWithin(r.search, r.best, match)
	if len(r.best)/2 >= r.limit {
		r.trim()
	}
}

func (r *ranking) trim() {
	sortWithin(r.search, r.best, r.compare)
	r.best, r.isTrimmed = r.best[:min(len(r.best), r.limit)], true
}

// rank counts the matches among the candidates, and returns the best ones.
func (s *search) rank(candidates *roaring.Bitmap, exact bool) Result {
	if s.request.OnlyIDs {
		return s.list(candidates, exact)
	}
	order := s.request.Order
	total := count(candidates)
	r := s.newRanking(total, s.request.Limit, order.Descending || order.By == ByScore)
	// If scores do not decide the order, only the winners need one.
	scoresAll := !exact || order.By == ByScore && s.scoring.scorer != Unscored
	s.eachEntry(candidates, func(e *entry) bool {
		isComplete := r.limit == 0 || order.By == Unordered && len(r.best) == r.limit
		score, matches := 0.0, true
		if scoresAll {
			score, matches = s.score(e)
		}
		switch {
		case !matches:
			total--
		case isComplete, order.By == ByScore && r.isTrimmed && score < r.best[r.limit-1].score:
		default:
			r.offer(ranked{e, score, s.sortValue(e, score)})
		}
		return !isComplete || !exact
	})
	if order.By != Unordered {
		r.trim()
	}
	result := Result{Total: total, Hits: s.hits(r.best, !scoresAll && s.scoring.scorer != Unscored)}
	if s.request.WithDetails {
		result.Details = Details{s}
	}
	return result
}

func (s *search) score(e *entry) (score float64, matches bool) {
	o := s.root.evaluate(s, e, false)
	if s.scoring.scorer == Hamming {
		s.spend(len(e.payload) / bytesPerUnit)
	}
	return s.scoring.total(e, o), o.matches
}

func (s *search) sortValue(e *entry, score float64) Value {
	switch order := s.request.Order; order.By {
	case ByScore:
		return Value{Kind: Number, Number: score}
	case ByDistance:
		return s.vectorClause(s.request.Query.Yields[order.Position]).distance(s, e)
	case ByColumn:
		return s.Column(e.id, order.Position, s.view.Now)
	}
	return Value{}
}

func (s *search) hits(best []ranked, needScores bool) []Hit {
	s.reserve(len(best) * int(unsafe.Sizeof(Hit{})))
	if s.err != nil {
		return nil
	}
	hits := make([]Hit, len(best))
	for i := 0; i < len(best) && s.err == nil; i++ {
		s.spend(1)
		e := best[i].entry
		hits[i] = Hit{ID: e.id, Key: e.key, Score: best[i].score, Distances: s.distances(e)}
		if needScores {
			hits[i].Score, _ = s.score(e)
		}
	}
	return hits
}
