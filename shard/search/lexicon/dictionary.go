package lexicon

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/keyspace"
)

// maxWordRunes is the length of the longest word of a dictionary, as in Redis.
const maxWordRunes = 255

// maxNameBytes limits the name of a dictionary, so that an error can quote it.
const maxNameBytes = 256

func isDictionaryWord(word string) bool {
	return word != "" && utf8.RuneCountInString(word) <= maxWordRunes
}

// Dictionary is a view of a named set of words, which keep their case. It exists while it has any.
type Dictionary struct{ words relation }

// DictionaryOf returns the dictionary with the given name.
func DictionaryOf(table *keyspace.Definitions, name string) Dictionary {
	return Dictionary{relation{table, dictionaryWords, name}}
}

// DictionaryNames returns the sorted names of all dictionaries.
func DictionaryNames(table *keyspace.Definitions) (names []string) {
	for name := range table.All(keyspace.DictionaryDefinition) {
		_, _, owner := parseName(name)
		names = append(names, owner)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// LargestDictionary returns the dictionary that takes the most bytes of a table. The size is 0 if there is none.
func LargestDictionary(table *keyspace.Definitions) (largest string, size int) {
	sizes := map[string]int{}
	for name, bucket := range table.All(keyspace.DictionaryDefinition) {
		_, _, owner := parseName(name)
		sizes[owner] += len(name) + len(bucket)
		if sizes[owner] > size {
			largest, size = owner, sizes[owner]
		}
	}
	return largest, size
}

// Words yields the words in no particular order.
func (d Dictionary) Words(yield func(string) bool) {
	d.words.all(func(p pair) bool { return yield(p.key) })
}

// Add returns the table in which the dictionary has the given words, and the number of new ones. Like Redis, it ignores
// words that are empty or too long.
func (d Dictionary) Add(words [][]byte) (_ *keyspace.Definitions, added int, _ error) {
	if len(d.words.owner) > maxNameBytes {
		return nil, 0, fmt.Errorf("the name of a dictionary is limited to %d bytes", maxNameBytes)
	}
	return d.words.add(dictionaryPairs(words))
}

// Delete returns the table in which the dictionary lacks the given words, and the number of those that it had.
func (d Dictionary) Delete(words [][]byte) (_ *keyspace.Definitions, deleted int, _ error) {
	next, growth, err := d.words.edit(dictionaryPairs(words), func(set map[pair]bool, p pair) { delete(set, p) })
	return next, -growth, err
}

func dictionaryPairs(words [][]byte) (pairs []pair) {
	for _, arg := range words {
		if word := string(arg); isDictionaryWord(word) {
			pairs = append(pairs, pair{key: word})
		}
	}
	return pairs
}
