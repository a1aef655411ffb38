package lexicon

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/text"
)

// Validate returns an error unless commands could have produced the synonyms and dictionaries of a table.
func Validate(table *keyspace.Definitions) error {
	for _, kind := range []keyspace.DefinitionKind{keyspace.SynonymDefinition, keyspace.DictionaryDefinition} {
		for name, value := range table.All(kind) {
			role, bucket, owner := parseName(name)
			if role.kind() != kind || !(relation{table, role, owner}).isValidBucket(bucket, value) {
				return fmt.Errorf("the synonyms or the dictionary of %.100q are malformed", owner)
			}
		}
	}
	if !maps.EqualFunc(addedPairs(groupsByWord, nil, table), addedPairs(wordsByGroup, nil, table), areInverse) {
		return errors.New("the words and the groups of synonyms disagree")
	}
	return nil
}

func (r relation) isValidBucket(bucket byte, encoded string) bool {
	pairs := slices.Collect(decode(encoded))
	_, hasIndex := r.table.Get(keyspace.IndexDefinition, r.owner)
	return (hasIndex || r.role == dictionaryWords) && encode(pairs) == encoded &&
		!slices.ContainsFunc(pairs, func(p pair) bool { return bucketOf(p.key) != bucket || !r.role.allows(p) })
}

func (r role) allows(p pair) bool {
	switch r {
	case dictionaryWords:
		return isDictionaryWord(p.key) && p.value == ""
	case groupsByWord:
		return p.key == text.Lower(p.key)
	}
	return r == wordsByGroup
}

// areInverse changes its arguments.
func areInverse(a, b []pair) bool {
	for i, p := range b {
		b[i] = pair{p.value, p.key}
	}
	return encode(a) == encode(b)
}
