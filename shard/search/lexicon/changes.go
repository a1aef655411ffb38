package lexicon

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
)

// SynonymChanges calls emit with the commands that add the synonyms that only the second table has. No command removes
// a synonym, so the caller must create the indexes in LosingSynonyms again.
func SynonymChanges(from, to *keyspace.Definitions, emit func(name string, args ...[]byte)) {
	added := addedPairs(wordsByGroup, from, to)
	for _, index := range slices.Sorted(maps.Keys(added)) {
		for pairs := added[index]; len(pairs) > 0; {
			group := pairs[0].key
			args := [][]byte{[]byte(index), []byte(group)}
			if strings.EqualFold(pairs[0].value, skipScan) { // The word would be taken for the option.
				args = append(args, []byte(skipScan))
			}
			for ; len(pairs) > 0 && pairs[0].key == group; pairs = pairs[1:] {
				args = append(args, []byte(pairs[0].value))
			}
			emit("FT.SYNUPDATE", args...)
		}
	}
}

// DictionaryChanges calls emit with the commands that turn the dictionaries of one table into those of another.
func DictionaryChanges(from, to *keyspace.Definitions, emit func(name string, args ...[]byte)) {
	emitWords("FT.DICTDEL", addedPairs(dictionaryWords, to, from), emit)
	emitWords("FT.DICTADD", addedPairs(dictionaryWords, from, to), emit)
}

func emitWords(command string, dictionaries map[string][]pair, emit func(name string, args ...[]byte)) {
	for _, name := range slices.Sorted(maps.Keys(dictionaries)) {
		args := [][]byte{[]byte(name)}
		for _, p := range dictionaries[name] {
			args = append(args, []byte(p.key))
		}
		emit(command, args...)
	}
}

// LosingSynonyms returns the set of indexes that have a synonym only in the first table.
func LosingSynonyms(from, to *keyspace.Definitions) map[string]bool {
	indexes := map[string]bool{}
	for index := range addedPairs(groupsByWord, to, from) {
		indexes[index] = true
	}
	return indexes
}
