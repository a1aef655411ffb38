package datacmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// A merge creates the search indexes and aliases that the cluster lacks. It never replaces or drops one, because
// queries would fail until the index had been built again. It adds the words of all dictionaries, but synonyms only to
// the indexes that it creates, because they could not be removed again.

// readIndexes decodes the file's indexes, if they are selected.
func (m *mergeRun) readIndexes() (err error) {
	if !m.selection.HasIndexes() {
		return nil
	}
	if slices.Contains(m.file.SkippedModules, rdb.SearchModuleData) {
		m.printf("WARNING: %s", rdb.SearchModuleAdvice)
	}
	m.indexes, err = definitions.Indexes(m.file.Definitions)
	return err
}

func (m *mergeRun) createIndexes() error {
	if !m.selection.HasIndexes() {
		return nil
	}
	words := m.file.Definitions
	for _, def := range m.indexes {
		if err := m.selectDB(0); err != nil {
			return err
		}
		create, alters := def.CreateArgs()
		err := m.define("FT.CREATE", create)
		for i := 0; i < len(alters) && err == nil; i++ {
			err = m.define("FT.ALTER", alters[i])
		}
		switch {
		case err == nil:
			m.printf("Created the search index %.80q.", def.Name)
		case !strings.HasSuffix(err.Error(), "already exists"):
			return fmt.Errorf("cannot create the search index %.80q: %w", def.Name, err)
		default:
			words = lexicon.SynonymsOf(words, def.Name).Drop()
		}
	}
	if err := m.addWords(words); err != nil {
		return fmt.Errorf("cannot add synonyms and dictionaries: %w", err)
	}
	return m.createAliases()
}

func (m *mergeRun) addWords(table *keyspace.Definitions) (err error) {
	emit := func(name string, args ...[]byte) {
		if err == nil {
			err = m.define(name, args)
		}
	}
	lexicon.SynonymChanges(nil, table, emit)
	lexicon.DictionaryChanges(nil, table, emit)
	return err
}

func (m *mergeRun) define(name string, args [][]byte) error {
	words := []string{name}
	for _, arg := range args {
		words = append(words, string(arg))
	}
	_, err := m.node.Call(words...)
	return err
}

func (m *mergeRun) createAliases() error {
	for alias, index := range m.file.Definitions.All(keyspace.AliasDefinition) {
		_, err := m.node.Call("FT.ALIASADD", alias, index)
		switch {
		case err == nil:
			m.printf("Created the alias %.80q of the search index %.80q.", alias, index)
		case !strings.HasSuffix(err.Error(), "already exists") && !strings.HasSuffix(err.Error(), "index name"):
			return fmt.Errorf("cannot create the alias %.80q: %w", alias, err)
		}
	}
	return nil
}

func (m *mergeRun) previewIndexes() error {
	if m.keyByKey() && len(m.indexes) == 0 {
		return nil
	}
	list, err := m.node.Query("FT._LIST")
	if err != nil {
		return err
	}
	var inFile, inCluster []string
	for _, def := range m.indexes {
		inFile = append(inFile, def.Name)
	}
	for _, name := range list.Elems {
		inCluster = append(inCluster, string(name.Text))
	}
	var indexes comparison
	missing := without(inFile, inCluster)
	indexes.onlyInBackup.add(missing...)
	if !m.keyByKey() {
		indexes.inBoth.add(without(inFile, missing)...)
		indexes.surplus.add(without(inCluster, inFile)...)
	}
	m.printComparison("Search indexes", &indexes, cli.FormatCount)
	return nil
}
