package datacmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// maxExamples is the number of names that a dry run shows for each kind of change in each database.
const maxExamples = 5

// tally counts names, and keeps the first ones as examples.
type tally struct {
	count    int64
	examples []string
}

func (t *tally) add(names ...string) {
	t.count += int64(len(names))
	for _, name := range names[:min(len(names), maxExamples-len(t.examples))] {
		t.examples = append(t.examples, fmt.Sprintf("%.80q", name))
	}
}

// comparison divides the selected keys of a database, or the selected libraries, by where they exist.
type comparison struct{ onlyInBackup, inBoth, surplus tally }

// preview prints what restoring an RDB file would change. It only reads from the cluster.
func (m *mergeRun) preview(path string) error {
	if !m.keyByKey() && dump.PartialSlots(m.file) != nil {
		return errors.New("the snapshot covers only some slots, so it cannot replace all keys; pass --merge")
	}
	databases, err := m.compareKeys(path)
	if err != nil {
		return err
	}
	inCluster, err := m.clusterLibraries()
	if err != nil {
		return err
	}
	var libraries comparison
	inFile := m.fileLibraries()
	missing := without(inFile, inCluster)
	libraries.onlyInBackup.add(missing...)
	libraries.inBoth.add(without(inFile, missing)...)
	if m.replace || !m.keyByKey() {
		libraries.surplus.add(without(inCluster, inFile)...)
	}
	for db := range databases {
		m.printComparison(fmt.Sprint("Database ", db), &databases[db], cli.FormatKeys)
	}
	m.printComparison("Function libraries", &libraries, cli.FormatCount)
	return m.previewIndexes()
}

func (m *mergeRun) compareKeys(path string) ([]comparison, error) {
	databases := make([]comparison, keyspace.Databases)
	var keys []string
	var compared int64
	compare := func() error {
		results, err := m.exist(keys)
		for i, exists := range results {
			if exists {
				databases[m.db].inBoth.add(keys[i])
			} else {
				databases[m.db].onlyInBackup.add(keys[i])
			}
		}
		compared, keys = compared+int64(len(keys)), keys[:0]
		m.progress(fmt.Sprintf("Compared %s of %s.", cli.FormatCount(compared), cli.FormatKeys(m.total)))
		return err
	}
	_, err := m.scan(path, func(_ io.ReaderAt, record *rdb.Record) error {
		if record.DB != m.db || len(keys) == maxMergeBatchKeys {
			if err := compare(); err != nil {
				return err
			}
		}
		keys = append(keys, string(record.Key))
		return m.selectDB(record.DB)
	})
	if err == nil {
		err = compare()
	}
	if err != nil || !m.replace {
		return databases, err
	}
	return databases, m.scanSurplus(func(keys []string) error {
		databases[m.db].surplus.add(keys...)
		return nil
	})
}

func (m *mergeRun) printComparison(title string, c *comparison, formatCount func(int64) string) {
	show := func(verb string, t tally) {
		if t.count > maxExamples {
			t.examples = append(t.examples, "...")
		}
		if t.count > 0 {
			m.printf("%s: would %s %s: %s", title, verb, formatCount(t.count), strings.Join(t.examples, ", "))
		}
	}
	show("add", c.onlyInBackup)
	if m.overwrites() || !m.keyByKey() {
		show("overwrite", c.inBoth)
	} else {
		show("keep the current version of", c.inBoth)
	}
	show("delete", c.surplus)
}
