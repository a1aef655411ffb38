package index

import (
	"github.com/troupedb/troupe/shard/search/work"
)

// SimilarWord is a word that some entries of a view have.
type SimilarWord struct {
	Word      string
	Documents int  // that have it in any field
	InFields  bool // One of them has it in the requested fields.
}

// SimilarWords returns the words within a Levenshtein distance of a lower-case word, or only that word if the view has
// it. fields holds positions in the schema, and nil stands for all of them.
func (x *Index) SimilarWords(word string, edits int, fields []int, view View, b *work.Budget) ([]SimilarWord, error) {
	s := &search{Index: x, request: &Request{}, view: view, scoring: scoring{scorer: Unscored}, budget: b}
	s.spend(len(fields) / stepsPerUnit)
	var exact, similar termSet
	s.include(&exact, words.key(word))
	found := s.describeWords(&exact, x.allFields)
	if len(found) == 0 && edits > 0 {
		s.expandFuzzy(&similar, []rune(word), edits)
		found = s.describeWords(&similar, x.restrict(x.allFields, fields))
	}
	return found, s.err
}

func (s *search) describeWords(set *termSet, fields fieldSet) (found []SimilarWord) {
	for i := 0; i < len(set.terms) && s.err == nil; i++ {
		c := wordClause{termSet: termSet{terms: set.terms[i : i+1]}, fields: fields}
		entries, _ := c.candidates(s, s.view.Entries)
		w := SimilarWord{Word: textOf(set.terms[i].key), Documents: count(entries)}
		s.eachEntry(entries, func(e *entry) bool {
			w.InFields = c.evaluate(s, e, false).matches
			return !w.InFields
		})
		if w.Documents > 0 {
			found = appendWithin(s, found, w)
		}
	}
	return found
}

// Similarity returns a function that reports whether its argument is within a Levenshtein distance of a word, and the
// work of finding that out. The function is not safe for concurrent use.
func Similarity(word string, edits int) func(other string) (isSimilar bool, work int) {
	runes := []rune(word)
	row := make([]int, len(runes)+1)
	return func(other string) (bool, int) {
		read := levenshtein(row, runes, other, edits)
		return row[len(runes)] <= edits, 1 + (len(other)+len(read)*len(runes))/stepsPerUnit
	}
}
