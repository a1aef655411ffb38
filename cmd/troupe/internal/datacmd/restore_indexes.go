package datacmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// A merge creates the search indexes that the cluster lacks. It never replaces or drops one, because queries would fail
// until the index had been built again.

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
	for _, def := range m.indexes {
		if err := m.selectDB(0); err != nil {
			return err
		}
		args := []string{"FT.CREATE"}
		for _, arg := range def.Args() {
			args = append(args, string(arg))
		}
		_, err := m.node.Call(args...)
		switch {
		case err == nil:
			m.printf("Created the search index %.80q.", def.Name)
		case !strings.HasSuffix(err.Error(), "already exists"):
			return fmt.Errorf("cannot create the search index %.80q: %w", def.Name, err)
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
