package upstream

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/schema"
)

// This file imports synonyms, dictionaries and the option PHONETIC.

const wordsWarning = "Some synonyms or dictionaries are incomplete, because they exceed the cluster's limits, " +
	"or because the source refuses to dump them. Compare FT.SYNDUMP and FT.DICTDUMP on both sides."

const phoneticWarning = "The option PHONETIC of search indexes is not imported, because the source refuses FT.EXPLAIN."

// useWords takes the outcome of a change to synonyms or dictionaries.
func (set *indexSet) useWords(next *keyspace.Definitions, err error) {
	if err != nil {
		set.lacksWords = true
		return
	}
	set.table = next
}

func (set *indexSet) synonyms(index string) lexicon.Synonyms {
	return lexicon.SynonymsOf(set.table, index)
}

func (set *indexSet) dictionary(name string) lexicon.Dictionary {
	return lexicon.DictionaryOf(set.table, name)
}

// addSynonyms reports whether the set has the index.
func (set *indexSet) addSynonyms(index string, groups map[string][]string) bool {
	if set.has(index) {
		set.useWords(set.synonyms(index).Add(groups))
	}
	return set.has(index)
}

func (set *indexSet) addWords(dictionary string, words [][]byte) (fit bool) {
	next, _, err := set.dictionary(dictionary).Add(words)
	set.useWords(next, err)
	return err == nil
}

func (set *indexSet) deleteWords(dictionary string, words [][]byte) {
	next, _, err := set.dictionary(dictionary).Delete(words)
	set.useWords(next, err)
}

// addSynonyms reads the synonyms of all indexes.
func (s *sourceIndexes) addSynonyms(conn *checkConn) error {
	var names []string
	for name := range s.indexes.table.All(keyspace.IndexDefinition) {
		names = append(names, name)
	}
	return s.dumpEach(conn, "FT.SYNDUMP", names, func(index string, dump client.Value) {
		groups := map[string][]string{}
		for word, list := range replyFields(dump) {
			for _, group := range list.Elems {
				groups[word] = append(groups[word], string(group.Text))
			}
		}
		s.indexes.addSynonyms(index, groups)
	})
}

// addDictionaries reads the dictionaries among the candidates.
func (s *sourceIndexes) addDictionaries(conn *checkConn, candidates []string) error {
	return s.dumpEach(conn, "FT.DICTDUMP", candidates, func(name string, dump client.Value) {
		var words [][]byte
		for _, word := range dump.Elems {
			words = append(words, word.Text)
		}
		fit := s.indexes.addWords(name, words)
		if !fit {
			s.notes = append(s.notes, fmt.Sprintf("The dictionary %.80q is too large, and is not imported.", name))
		}
	})
}

// dumpEach runs a command for each name, and calls use with the replies that have elements. An error other than a
// denial means that nothing has that name, as older releases of the module say for a dictionary.
func (s *sourceIndexes) dumpEach(conn *checkConn, cmd string, names []string, use func(string, client.Value)) error {
	requests := make([]request, len(names))
	for i, name := range names {
		requests[i] = request{cmd, name}
	}
	return conn.pipeline(requests, func(i int, dump client.Value) error {
		if len(dump.Elems) > 0 {
			use(names[i], dump)
		} else if isDenial(dump) {
			s.indexes.lacksWords = true
		}
		return nil
	})
}

// wordDifferences describes the synonyms and the dictionaries that differ, unless they are known to be incomplete.
func (s *sourceIndexes) wordDifferences(local indexSet) (differences []string) {
	if s.indexes.lacksWords {
		return nil
	}
	for name := range local.table.All(keyspace.IndexDefinition) {
		got, want := local.synonyms(name).All(), s.indexes.synonyms(name).All()
		if s.indexes.has(name) && !maps.EqualFunc(got, want, slices.Equal) {
			differences = append(differences, fmt.Sprintf("the search index %.80q has other synonyms", name))
		}
	}
	for _, name := range lexicon.DictionaryNames(local.table) {
		if !slices.Equal(comparableWords(local.dictionary(name)), comparableWords(s.indexes.dictionary(name))) {
			differences = append(differences, fmt.Sprintf("the dictionary %.80q has other words", name))
		}
	}
	return differences
}

// comparableWords returns the sorted ASCII words of a dictionary. The module damages some other characters, such as
// emoji, whereas the replication stream has them intact.
func comparableWords(d lexicon.Dictionary) []string {
	return slices.DeleteFunc(slices.Sorted(d.Words), func(word string) bool {
		return strings.ContainsFunc(word, func(r rune) bool { return r > unicode.MaxASCII })
	})
}

// punctuation matches the characters that need an escape in a query.
var punctuation = regexp.MustCompile(`[[:punct:][:space:]]`)

// findPhonetic sets the option PHONETIC, which FT.INFO omits, for each field in which the source expands a word to its
// sound. The language of the option is unknown, but has no effect.
func (s *sourceIndexes) findPhonetic(conn *checkConn, def *schema.Index) error {
	hasAny, err := s.expandsToSound(conn, def, "")
	if !hasAny {
		return err
	}
	stemmed, unstemmed := textFields(def, false), textFields(def, true)
	plain, err := s.markPhonetic(conn, def, stemmed, "")
	switch { // The module expands nothing in NOSTEM fields alone.
	case err != nil || len(unstemmed) == 0:
	case plain != "":
		_, err = s.markPhonetic(conn, def, unstemmed, "|"+plain)
	case len(stemmed)+len(unstemmed) == 1:
		unstemmed[0].Phonetic = assumedPhonetic
	default:
		s.notes = append(s.notes, fmt.Sprintf("The NOSTEM fields of the search index %.80q may lack PHONETIC, "+
			"because the source does not show which of them have it.", def.Name))
	}
	return err
}

const assumedPhonetic = "dm:en"

func textFields(def *schema.Index, noStem bool) (fields []*schema.Field) {
	for i := range def.Fields {
		if f := &def.Fields[i]; f.Type == schema.Text && !f.NoIndex && f.NoStem == noStem {
			fields = append(fields, f)
		}
	}
	return fields
}

// markPhonetic tests each field, with orOther after its name. It returns the escaped name of one that is not phonetic,
// or "" if all are.
func (s *sourceIndexes) markPhonetic(
	conn *checkConn, def *schema.Index, fields []*schema.Field, orOther string,
) (plain string, _ error) {
	for _, f := range fields {
		name := punctuation.ReplaceAllString(f.Name, `\$0`)
		isPhonetic, err := s.expandsToSound(conn, def, "@"+name+orOther+":")
		switch {
		case err != nil:
			return "", err
		case isPhonetic:
			f.Phonetic = assumedPhonetic
		default:
			plain = name
		}
	}
	return plain, nil
}

// expandsToSound asks for the expansion explicitly. The module would otherwise decide by another field's option if the
// schema has fields of other types.
func (s *sourceIndexes) expandsToSound(conn *checkConn, def *schema.Index, fields string) (bool, error) {
	plan, err := conn.do(request{"FT.EXPLAIN", def.Name, fields + "(phonetic=>{$phonetic:true})"})
	if isDenial(plan[0]) {
		s.notes = append(s.notes, phoneticWarning)
	}
	return bytes.Contains(plan[0].Text, []byte("<FNTK")), err
}

func isDenial(v client.Value) bool {
	return isUnknownCommand(v) || bytes.HasPrefix(v.Text, []byte("NOPERM"))
}
