// Package lexicon stores the synonyms of indexes, and the dictionaries for spelling correction, in a table of
// definitions. Queries read them in place.
//
// Both are sets of pairs of strings. A hash of the first string divides a set into buckets, and each bucket that is not
// empty is one definition. A change thus logs only the buckets that it touches, and equal sets have equal definitions.
package lexicon

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/zeebo/xxh3"
)

// buckets and bucketOf are part of the stored format. A set that fills the table has buckets of about 4 KiB.
const buckets = 256

// maxBucketBytes limits a bucket with its name, because every shard logs it whole whenever it changes.
const maxBucketBytes = 32 << 10

var errBucketTooLarge = errors.New("a synonym group, or the words that are stored together, would exceed 32 KiB")

func bucketOf(key string) byte { return byte(xxh3.HashString(key)) }

type pair struct{ key, value string }

func comparePairs(a, b pair) int {
	return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.value, b.value))
}

// encode returns the value of a bucket, which has each string of its sorted, distinct pairs after its length.
func encode(pairs []pair) string {
	slices.SortFunc(pairs, comparePairs)
	var encoded []byte
	for _, p := range slices.Compact(pairs) {
		encoded = append(binary.AppendUvarint(encoded, uint64(len(p.key))), p.key...)
		encoded = append(binary.AppendUvarint(encoded, uint64(len(p.value))), p.value...)
	}
	return string(encoded)
}

// decode yields the pairs of a bucket. It tolerates a malformed one, which Validate detects.
func decode(bucket string) iter.Seq[pair] {
	return func(yield func(pair) bool) {
		for rest, more := bucket, true; rest != "" && more; {
			var p pair
			p.key, rest = cutString(rest)
			p.value, rest = cutString(rest)
			more = yield(p)
		}
	}
}

func cutString(encoded string) (first, rest string) {
	length, n := binary.Uvarint([]byte(encoded[:min(len(encoded), binary.MaxVarintLen32)]))
	if n <= 0 || length > uint64(len(encoded)-n) {
		return "", ""
	}
	return encoded[n:][:length], encoded[n:][length:]
}

// role tells what the pairs of a relation mean. Its values are stored.
type role byte

const (
	dictionaryWords role = 'd' // a word and the empty string
	groupsByWord    role = 'w' // a word and one of its synonym groups
	wordsByGroup    role = 'g' // the inverse of groupsByWord
)

func (r role) kind() keyspace.DefinitionKind {
	if r == dictionaryWords {
		return keyspace.DictionaryDefinition
	}
	return keyspace.SynonymDefinition
}

// relation is one set of pairs in a table.
type relation struct {
	table *keyspace.Definitions
	role  role
	owner string // the name of an index or a dictionary
}

// name returns the name of a bucket's definition.
func (r relation) name(bucket byte) string { return string([]byte{byte(r.role), bucket}) + r.owner }

// parseName is the inverse of relation.name. The role is 0 if the name is too short.
func parseName(name string) (_ role, bucket byte, owner string) {
	if len(name) < 2 {
		return 0, 0, ""
	}
	return role(name[0]), name[1], name[2:]
}

// values returns the values of a key in order.
func (r relation) values(key string) (values []string) {
	bucket, _ := r.table.Get(r.role.kind(), r.name(bucketOf(key)))
	for p := range decode(bucket) {
		if p.key == key {
			values = append(values, p.value)
		}
	}
	return values
}

func (r relation) buckets() (all [buckets]string) {
	for name, value := range r.table.All(r.role.kind()) {
		if role, bucket, owner := parseName(name); role == r.role && owner == r.owner {
			all[bucket] = value
		}
	}
	return all
}

// all yields the pairs. Those with the same key are consecutive and sorted.
func (r relation) all(yield func(pair) bool) {
	for _, bucket := range r.buckets() {
		for p := range decode(bucket) {
			if !yield(p) {
				return
			}
		}
	}
}

// add returns the table in which the relation also has the given pairs, and the number of new ones.
func (r relation) add(pairs []pair) (_ *keyspace.Definitions, added int, _ error) {
	size := len(r.owner)
	for _, p := range pairs { // Many pairs can share one long string, so their encoding could be huge.
		size += 1 + len(p.key) + len(p.value)
	}
	if size > keyspace.MaxDefinitionBytes {
		return nil, 0, keyspace.ErrDefinitionsTooLarge
	}
	return r.edit(pairs, func(set map[pair]bool, p pair) { set[p] = true })
}

// edit calls change with each pair and the content of its bucket. It returns the resulting table, and by how many pairs
// the relation has grown.
func (r relation) edit(pairs []pair, change func(map[pair]bool, pair)) (_ *keyspace.Definitions, growth int, _ error) {
	var byBucket [buckets][]pair
	for _, p := range pairs {
		i := bucketOf(p.key)
		byBucket[i] = append(byBucket[i], p)
	}
	var changes []keyspace.Definition
	size := 0
	for i, bucket := range r.buckets() {
		if len(byBucket[i]) == 0 || size > keyspace.MaxDefinitionBytes {
			continue
		}
		set := setOf(bucket)
		before := len(set)
		for _, p := range byBucket[i] {
			change(set, p)
		}
		if len(set) != before {
			name, value := r.name(byte(i)), encode(slices.Collect(maps.Keys(set)))
			if len(set) > before && len(name)+len(value) > maxBucketBytes {
				return nil, 0, errBucketTooLarge
			}
			changes = append(changes, keyspace.Definition{Kind: r.role.kind(), Name: name, Value: value})
			growth, size = growth+len(set)-before, size+len(name)+len(value)
		}
	}
	next := apply(r.table, changes)
	if next.Size() > keyspace.MaxDefinitionBytes {
		return nil, 0, keyspace.ErrDefinitionsTooLarge
	}
	return next, growth, nil
}

// apply is like keyspace.Definitions.Apply, but keeps the generation if there is no change.
func apply(table *keyspace.Definitions, changes []keyspace.Definition) *keyspace.Definitions {
	if len(changes) == 0 {
		return table
	}
	return table.Apply(changes)
}

func setOf(bucket string) map[pair]bool {
	set := map[pair]bool{}
	for p := range decode(bucket) {
		set[p] = true
	}
	return set
}

// addedPairs returns the pairs of a role that only the second table has, by their owners.
func addedPairs(wanted role, from, to *keyspace.Definitions) map[string][]pair {
	added := map[string][]pair{}
	for name, bucket := range to.All(wanted.kind()) {
		role, _, owner := parseName(name)
		previous, _ := from.Get(wanted.kind(), name)
		if role != wanted || previous == bucket {
			continue
		}
		isOld := setOf(previous)
		for p := range decode(bucket) {
			if !isOld[p] {
				added[owner] = append(added[owner], p)
			}
		}
	}
	return added
}
