// Package types lists the data types. Each of them is implemented by a package below this one. The other packages
// below it implement commands that have no type of their own, such as the bitmap commands.
package types

import (
	"iter"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/array"
	"github.com/troupedb/troupe/shard/types/bloom"
	"github.com/troupedb/troupe/shard/types/cms"
	"github.com/troupedb/troupe/shard/types/cuckoo"
	"github.com/troupedb/troupe/shard/types/datatype"
	"github.com/troupedb/troupe/shard/types/hash"
	"github.com/troupedb/troupe/shard/types/json"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/str"
	"github.com/troupedb/troupe/shard/types/stream"
	"github.com/troupedb/troupe/shard/types/suggestion"
	"github.com/troupedb/troupe/shard/types/tdigest"
	"github.com/troupedb/troupe/shard/types/timeseries"
	"github.com/troupedb/troupe/shard/types/topk"
	"github.com/troupedb/troupe/shard/types/vectorset"
	"github.com/troupedb/troupe/shard/types/zset"
)

// byKind is the list of data types. A kind that is used twice does not compile.
var byKind = [keyspace.MaxKinds]*datatype.Descriptor{
	keyspace.String:    &str.Type,
	keyspace.List:      &list.Type,
	keyspace.Set:       &set.Type,
	keyspace.SortedSet: &zset.Type,
	keyspace.Hash:      &hash.Type,
	keyspace.Stream:    &stream.Type,
	array.Kind:         &array.Type,
	bloom.Kind:         &bloom.Type,
	cuckoo.Kind:        &cuckoo.Type,
	json.Kind:          &json.Type,
	vectorset.Kind:     &vectorset.Type,
	cms.Kind:           &cms.Type,
	topk.Kind:          &topk.Type,
	tdigest.Kind:       &tdigest.Type,
	timeseries.Kind:    &timeseries.Type,
	suggestion.Kind:    &suggestion.Type,
}

// Of returns the type of the values of the given kind, or nil if there is none.
func Of(kind keyspace.Kind) *datatype.Descriptor { return byKind[kind] }

// Named returns the type for which TYPE replies with name, or nil if there is none.
func Named(name string) *datatype.Descriptor {
	for _, t := range All() {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// All iterates over the types in the order of their kinds.
func All() iter.Seq2[keyspace.Kind, *datatype.Descriptor] {
	return func(yield func(keyspace.Kind, *datatype.Descriptor) bool) {
		for kind, t := range byKind {
			if t != nil && !yield(keyspace.Kind(kind), t) {
				return
			}
		}
	}
}
