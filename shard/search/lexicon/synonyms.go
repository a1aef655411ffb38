package lexicon

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/text"
)

// Synonyms is a view of the synonym groups of an index. Their words are in lower case. The zero value has no groups.
type Synonyms struct {
	table *keyspace.Definitions
	index string
}

// SynonymsOf returns the synonyms of the index with the given name, which must not be an alias.
func SynonymsOf(table *keyspace.Definitions, index string) Synonyms { return Synonyms{table, index} }

func (s Synonyms) relation(r role) relation { return relation{s.table, r, s.index} }

// Groups returns the sorted groups of a word.
func (s Synonyms) Groups(word string) []string { return s.relation(groupsByWord).values(word) }

// Words returns the sorted words of a group.
func (s Synonyms) Words(group string) []string { return s.relation(wordsByGroup).values(group) }

// LookupBytes estimates how many bytes a call of Groups or Words reads.
func (s Synonyms) LookupBytes() int { return len(s.index) + s.table.Size()/buckets }

// All returns the sorted groups of each word.
func (s Synonyms) All() map[string][]string {
	groups := map[string][]string{}
	for p := range s.relation(groupsByWord).all {
		groups[p.key] = append(groups[p.key], p.value)
	}
	return groups
}

// Add returns the table in which each of the given words also has the given groups.
func (s Synonyms) Add(groups map[string][]string) (_ *keyspace.Definitions, err error) {
	var pairs, inverse []pair
	for word, names := range groups {
		word = text.Lower(word)
		for _, group := range names {
			pairs, inverse = append(pairs, pair{word, group}), append(inverse, pair{group, word})
		}
	}
	s.table, _, err = s.relation(groupsByWord).add(pairs)
	if err == nil {
		s.table, _, err = s.relation(wordsByGroup).add(inverse)
	}
	return s.table, err
}

// skipScan is an option of FT.SYNUPDATE. It has no effect, because documents are indexed without their synonyms.
const skipScan = "SKIPINITIALSCAN"

// ParseUpdate returns the argument for Synonyms.Add, given the arguments of FT.SYNUPDATE after the index, of which
// there must be at least two.
func ParseUpdate(args [][]byte) map[string][]string {
	group, words := []string{string(args[0])}, args[1:]
	if option.Is(words[0], skipScan) {
		words = words[1:]
	}
	groups := map[string][]string{}
	for _, word := range words {
		groups[string(word)] = group
	}
	return groups
}

// Drop returns the table without the synonyms.
func (s Synonyms) Drop() *keyspace.Definitions {
	var deletions []keyspace.Definition
	for name := range s.table.All(keyspace.SynonymDefinition) {
		if _, _, owner := parseName(name); owner == s.index {
			deletions = append(deletions, keyspace.Definition{Kind: keyspace.SynonymDefinition, Name: name})
		}
	}
	return apply(s.table, deletions)
}
