package upstream

import (
	"bytes"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/schema"
)

// indexSet holds search indexes and what belongs to them. Its zero value is empty, and its definitions are valid.
type indexSet struct {
	table      *keyspace.Definitions
	lacksWords bool // Some synonyms or words of dictionaries had to be left out.
}

// addTable adds the definitions of a table that Troupe has written.
func (set *indexSet) addTable(table *keyspace.Definitions) error {
	if _, err := definitions.Indexes(table); err != nil {
		return err
	}
	set.add(indexSet{table: table})
	return nil
}

func (set *indexSet) add(other indexSet) {
	for name := range other.table.All(keyspace.IndexDefinition) {
		set.table = set.synonyms(name).Drop() // Their definitions must all be from the same moment.
	}
	set.table = set.table.Apply(slices.DeleteFunc(other.table.Entries(), func(d keyspace.Definition) bool {
		return d.Kind == keyspace.PreviousIndexDefinition
	}))
}

func (set *indexSet) has(name string) bool { return definitions.HasIndex(set.table, name) }

// get returns nil if there is no such index.
func (set *indexSet) get(name string) *schema.Index { return definitions.Index(set.table, name) }

func (set *indexSet) all() []*schema.Index {
	indexes, _ := definitions.Indexes(set.table)
	return indexes
}

func (set *indexSet) put(def *schema.Index) {
	set.table = set.table.With(keyspace.IndexDefinition, def.Name, def.Encode())
}

func (set *indexSet) drop(name string) { set.table = definitions.WithoutIndex(set.table, name) }

// aliases returns the aliases that no index hides.
func (set *indexSet) aliases() (aliases []string) {
	for alias := range set.table.All(keyspace.AliasDefinition) {
		if !set.has(alias) {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}

// setAlias deletes the alias if its index is not imported.
func (set *indexSet) setAlias(alias, index string) {
	if !set.has(index) {
		index = ""
	}
	set.table = set.table.Apply([]keyspace.Definition{{Kind: keyspace.AliasDefinition, Name: alias, Value: index}})
}

// indexChange is what a replicated command does to the indexes.
type indexChange int

const (
	keepsIndexes indexChange = iota
	// dropsAllIndexes is the effect of a flush in Redis, whichever database it concerns.
	dropsAllIndexes
	createsIndex
	altersIndex
	dropsIndex
	setsAlias
	deletesAlias
	addsSynonyms
	addsWords
	deletesWords
)

// searchChanges holds the commands that the search module replicates for anything but keys.
var searchChanges = map[string]indexChange{
	"FT.CREATE": createsIndex, "FT._CREATEIFNX": createsIndex,
	"FT._ALTERIFNX":    altersIndex,
	"FT._DROPINDEXIFX": dropsIndex, "FT._DROPIFX": dropsIndex,
	"FT._ALIASADDIFNX": setsAlias, "FT.ALIASUPDATE": setsAlias,
	"FT._ALIASDELIFX": deletesAlias,
	"FT.SYNUPDATE":    addsSynonyms,
	"FT.DICTADD":      addsWords, "FT.DICTDEL": deletesWords,
}

// indexChangeOf returns the effect of a command. Redis 8 replicates the module's names with a leading underscore.
func indexChangeOf(name []byte) indexChange {
	const prefix = "FT."
	name = bytes.TrimPrefix(name, []byte("_"))
	switch {
	case engine.IsKeyword(name, "FLUSHDB"), engine.IsKeyword(name, "FLUSHALL"):
		return dropsAllIndexes
	case engine.IsKeyword(name[:min(len(name), len(prefix))], prefix):
		return searchChanges[strings.ToUpper(string(name))]
	}
	return keepsIndexes
}

// keepsKeys reports whether the command changes definitions and nothing else. If it has deleted documents, the master
// replicates that separately.
func (c indexChange) keepsKeys() bool { return c != keepsIndexes && c != dropsAllIndexes }

// edit applies a command that has succeeded on a master, and reports whether its effect is known. It is not if the
// command has an unsupported option, or if it refers to an index by an alias, which the set may hold in a newer state.
func (set *indexSet) edit(args [][]byte, isFromTroupe bool) (isKnown bool) {
	switch indexChangeOf(args[0]) {
	case createsIndex:
		return set.create(args[1:], isFromTroupe)
	case altersIndex:
		return set.alter(string(args[1]), args[2:])
	case dropsIndex:
		existed := set.has(string(args[1]))
		set.drop(string(args[1]))
		return existed || isFromTroupe
	case setsAlias:
		set.setAlias(string(args[1]), string(args[len(args)-1]))
	case deletesAlias:
		set.table = set.table.Without(keyspace.AliasDefinition, string(args[1]))
	case addsSynonyms:
		return len(args) > 3 && set.addSynonyms(string(args[1]), lexicon.ParseUpdate(args[2:]))
	case addsWords:
		set.addWords(string(args[1]), args[2:])
	case deletesWords:
		set.deleteWords(string(args[1]), args[2:])
	case dropsAllIndexes:
		*set = indexSet{}
	case keepsIndexes:
	}
	return true
}

func (set *indexSet) create(args [][]byte, isFromTroupe bool) (isKnown bool) {
	if isFromTroupe && set.has(string(args[0])) { // Its snapshot has the exact definition.
		return true
	}
	def, err := schema.Parse(args)
	if err != nil {
		set.drop(string(args[0]))
		return false
	}
	def.HasSkipInitialScan = def.HasSkipInitialScan || isFromTroupe // See propagate.IndexChanges.
	set.put(def)
	return true
}

func (set *indexSet) alter(name string, args [][]byte) (isKnown bool) {
	if !set.has(name) {
		return false
	}
	def, err := set.get(name).Alter(args)
	switch {
	case err == nil:
		set.put(def)
	case !schema.IsDuplicate(err):
		set.drop(name)
		return false
	}
	return true
}

// update adds an index that FT.INFO has described. If the set has that index, it takes only the further fields, because
// the description may lack options.
func (set *indexSet) update(described *schema.Index) {
	def := set.get(described.Name)
	if def == nil {
		set.put(described)
		return
	}
	for _, args := range described.AlterArgs(len(def.Fields)) {
		set.alter(def.Name, args[1:])
	}
}
