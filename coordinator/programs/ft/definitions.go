package ft

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/zeebo/xxh3"
)

// maxIndexes limits the number of indexes, because a write is compared with the prefixes of each.
const maxIndexes = 1024

// bytesPerElement converts the size of definitions to the elements of saga.Mode.RestartIfLarge.
const bytesPerElement = 64

// shardTables describes the definitions of all shards, on which its transaction holds the lock on all keys. They differ
// only after a loss of data, or after a flush on the cluster-mode port of some of the nodes.
type shardTables struct {
	t      *saga.Tx
	stamps []definitions.Stamp // by shard
	newest *keyspace.Definitions
}

// lockTables locks all shards and finds the newest table. It changes nothing.
func lockTables(t *saga.Tx) *shardTables {
	steps, cmd, args := t.Steps(t.Shards()), t.Find("~definitionstamp"), t.StepArgs(nil)
	for i := range steps {
		steps[i] = saga.Step{Cmd: cmd, Args: args, Shard: i}
	}
	t.Do(steps)
	s := &shardTables{t: t, stamps: make([]definitions.Stamp, len(steps))}
	for i := range steps {
		s.stamps[i] = definitions.ParseStamp(steps[i].Reply)
	}
	s.newest = s.fetch(slices.MaxFunc(s.stamps, definitions.Stamp.Compare))
	return s
}

// fetch returns the table with the given stamp, which some shard must have.
func (s *shardTables) fetch(stamp definitions.Stamp) *keyspace.Definitions {
	if stamp == definitions.StampOf(s.newest) {
		return s.newest
	}
	t := s.t
	steps := []saga.Step{{Cmd: t.Find("~getdefinitions"), Args: t.StepArgs(nil), Shard: slices.Index(s.stamps, stamp)}}
	t.Do(steps)
	encoded, _ := reply.Parse(steps[0].Reply)
	t.Mode().RestartIfLarge(len(encoded.Bulk) / bytesPerElement)
	table, err := keyspace.DecodeDefinitions(encoded.Bulk)
	if err != nil {
		t.AbortAtLimit(errorReply(err) + reply.Undone)
	}
	return table
}

// store gives all shards the table next, which must be the newest one or derived from it.
func (s *shardTables) store(next *keyspace.Definitions) {
	var steps []saga.Step
	patches, cmd, elements := map[definitions.Stamp][][]byte{}, s.t.Find("~patchdefinitions"), 0
	for shard, stamp := range s.stamps {
		if stamp == definitions.StampOf(next) {
			continue
		}
		if patches[stamp] == nil {
			patches[stamp] = [][]byte{nil, s.fetch(stamp).Diff(next)}
		}
		steps = append(steps, saga.Step{Cmd: cmd, Args: patches[stamp], Shard: shard})
		elements += next.Len() + len(patches[stamp][1])/bytesPerElement
	}
	if len(steps) > 0 {
		s.t.Mode().RestartIfLarge(elements)
		s.t.Do(steps)
	}
	s.newest, s.stamps = next, slices.Repeat([]definitions.Stamp{definitions.StampOf(next)}, len(s.stamps))
}

// Reconcile takes the lock on all keys, copies the newest table of definitions to the shards whose table differs, and
// returns it. It may write even for a read-only command, which therefore must not share its locks.
func Reconcile(t *saga.Tx) *keyspace.Definitions {
	s := lockTables(t)
	if slices.MinFunc(s.stamps, definitions.Stamp.Compare) != definitions.StampOf(s.newest) {
		t.Mode().RestartIfOnEventLoop() // An inline read has no journal.
		t.Mode().RestartIfInterleaved()
		s.store(s.newest)
	}
	return s.newest
}

// storeIfAllowed is like store, but changes nothing if next exceeds a limit.
func (s *shardTables) storeIfAllowed(next *keyspace.Definitions) error {
	indexes := 0
	for range next.All(keyspace.IndexDefinition) {
		indexes++
	}
	switch {
	case indexes > maxIndexes:
		return fmt.Errorf("a cluster can have at most %d search indexes", maxIndexes)
	case next.Size() > keyspace.MaxDefinitionBytes:
		return tooLargeError(next)
	}
	s.store(next)
	return nil
}

// tooLargeError names the largest dictionary, because no command lists those.
func tooLargeError(table *keyspace.Definitions) error {
	if name, size := lexicon.LargestDictionary(table); size > 0 {
		return fmt.Errorf("%w; the largest dictionary, %q, has %d bytes", keyspace.ErrDefinitionsTooLarge, name, size)
	}
	return keyspace.ErrDefinitionsTooLarge
}

// findIndex returns the index with the given name or alias, if the user may read it.
func findIndex(t *saga.Tx, table *keyspace.Definitions, name string) (*schema.Index, error) {
	encoded, exists := table.Get(keyspace.IndexDefinition, definitions.Resolve(table, name))
	if !exists {
		return nil, option.Errorf("%s: no such index", name)
	}
	t.Mode().RestartIfLarge(len(encoded))
	def, err := schema.Decode(encoded)
	if err != nil {
		return nil, err
	}
	return def, CheckRead(t, def)
}

// creation gives def an ID, and returns the changes that add it to a table. The ID depends on the definition, so that
// different indexes have different IDs even if a loss of data repeats a generation.
func creation(t *saga.Tx, table *keyspace.Definitions, def *schema.Index) []keyspace.Definition {
	def.ID = xxh3.HashStringSeed(def.Encode(), t.Call.Seed+table.Generation())
	return []keyspace.Definition{{Kind: keyspace.IndexDefinition, Name: def.Name, Value: def.Encode()}}
}

// alteration returns the changes that replace an index with def, which extends it and has its ID.
func alteration(table *keyspace.Definitions, def *schema.Index) []keyspace.Definition {
	latest, inUse := def.Encode(), definitions.InUse(table, def.Name)
	changes := []keyspace.Definition{{Kind: keyspace.IndexDefinition, Name: def.Name, Value: latest}}
	if inUse == latest {
		return changes
	}
	return append(changes, keyspace.Definition{Kind: keyspace.PreviousIndexDefinition, Name: def.Name, Value: inUse})
}
