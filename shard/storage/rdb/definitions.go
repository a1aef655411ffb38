package rdb

import (
	"github.com/troupedb/troupe/shard/keyspace"
)

// definitionsField names the auxiliary field with the definitions of search indexes. Redis ignores it. The search
// module has a format of its own, which changes with its releases.
const definitionsField = "troupe-definitions"

// Definitions writes a table, unless it is empty. It may be called between keys.
func (w *Writer) Definitions(table *keyspace.Definitions) {
	if table.Len() > 0 {
		w.Aux(definitionsField, string(table.Encode()))
	}
}

func (r *reader) readDefinitions(encoded []byte) {
	table, err := keyspace.DecodeDefinitions(encoded)
	if err != nil {
		r.Fail("invalid definitions of search indexes: %w", err)
	}
	r.Definitions = table
}

// SearchModuleData is the element of Summary.SkippedModules that stands for the indexes of Redis's search module.
const SearchModuleData = "ft_index0"

// DictionaryModuleData is like SearchModuleData for the dictionaries of FT.DICTADD.
const DictionaryModuleData = "scdtype00"

// SearchModuleAdvice tells an operator about a file with SearchModuleData.
const SearchModuleAdvice = "Search indexes cannot be read from a file that Redis has written. Create them again " +
	"with FT.CREATE, or import from the running server."
