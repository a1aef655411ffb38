package spelling

import (
	"cmp"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/text"
	"github.com/troupedb/troupe/shard/search/work"
)

// A request is one of these strings. Its response has the number of documents, followed by findings. Each of those is
// the position of a term, a findingKind, a word, and the number of documents with that word.
const (
	readIndex = "index"
	readAll   = "all"
)

type findingKind int

const (
	correctTerm       findingKind = iota // The term needs no correction.
	wordInFields                         // a similar word in the term's fields
	wordInOtherFields                    // a similar word, which another part may have in the term's fields
	wordInDictionary
)

// maxResponseBytes limits the findings of one part.
const maxResponseBytes = 2 << 20

const errTooManySuggestions reply.Error = "ERR the query has too many suggestions. Use fewer terms or a lower DISTANCE."

type server struct {
	*check
	reader   call.Reader
	budget   *work.Budget
	response []byte
}

func (c *check) NewServer(r call.Reader) call.Server { return &server{check: c, reader: r} }

func (s *server) Serve(request []byte, budget *work.Budget) (_ []byte, err error) {
	s.budget, s.response = budget, call.AppendInt(nil, int(s.reader.View().Entries.GetCardinality()))
	if string(request) == readAll {
		err = s.readDictionaries()
	}
	for i := 0; i < len(s.terms) && err == nil; i++ {
		err = s.reader.Inspect(func(x *index.Index) error { return s.readIndex(x, i) })
	}
	return s.response, err
}

func (s *server) report(term int, kind findingKind, word string, documents int) error {
	before := len(s.response)
	s.response = call.AppendInt(call.AppendInt(s.response, term), int(kind))
	s.response = call.AppendInt(call.AppendBytes(s.response, word), documents)
	if len(s.response) > maxResponseBytes {
		return errTooManySuggestions
	}
	return s.budget.Reserve(len(s.response) - before)
}

func (t term) isCorrectable() bool { return utf8.RuneCountInString(t.word) <= maxCorrectedRunes }

func (s *server) readIndex(x *index.Index, position int) error {
	t, edits := s.terms[position], s.distance
	if !t.isCorrectable() {
		edits = 0
	}
	words, err := x.SimilarWords(t.word, edits, t.fields, s.reader.View(), s.budget)
	for i := 0; i < len(words) && err == nil; i++ {
		w, kind := words[i], wordInOtherFields
		if w.Word == t.word {
			kind = correctTerm
		} else if w.InFields {
			kind = wordInFields
		}
		err = s.report(position, kind, w.Word, w.Documents)
	}
	return err
}

func (s *server) readDictionaries() error {
	if err := s.readIncluded(); err != nil {
		return err
	}
	positions := map[string][]int{}
	for i, t := range s.terms {
		positions[t.word] = append(positions[t.word], i)
	}
	return s.eachWord(s.excluded, func(_, lower string) (err error) {
		for _, i := range positions[lower] {
			err = cmp.Or(err, s.report(i, correctTerm, "", 0))
		}
		delete(positions, lower)
		return err
	})
}

func (s *server) readIncluded() error {
	type matcher struct {
		position int
		compare  func(string) (bool, int)
	}
	var matchers []matcher
	for i, t := range s.terms {
		if len(s.included) > 0 && t.isCorrectable() {
			matchers = append(matchers, matcher{i, index.Similarity(t.word, s.distance)})
		}
	}
	return s.eachWord(s.included, func(word, lower string) (err error) {
		for i := 0; i < len(matchers) && err == nil; i++ {
			isSimilar, units := matchers[i].compare(lower)
			err = s.budget.Spend(units)
			if isSimilar && err == nil {
				err = s.report(matchers[i].position, wordInDictionary, word, 0)
			}
		}
		return err
	})
}

// eachWord calls f with each word of the dictionaries, and with its lower-case form.
func (s *server) eachWord(dictionaries []string, f func(word, lower string) error) error {
	const workPerDictionary, bytesPerUnit = 32, 16
	for _, name := range dictionaries {
		exists := false
		for word := range lexicon.DictionaryOf(s.table, name).Words {
			exists = true
			if err := cmp.Or(f(word, text.Lower(word)), s.budget.Spend(1+len(word)/bytesPerUnit)); err != nil {
				return err
			}
		}
		if !exists {
			return option.Errorf("Dict does not exist: %s", name)
		}
		if err := s.budget.Spend(workPerDictionary + s.table.Len()); err != nil {
			return err
		}
	}
	return nil
}
