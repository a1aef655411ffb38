package upstream

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// The search module's data in a snapshot has a format that changes with its releases, so the import asks each master
// for its indexes instead. The answer is newer than the snapshot, and all masters of a Redis Cluster replicate the same
// changes. Both are harmless, because a replicated change takes effect whether or not its index exists.

// readIndexes asks a master for its indexes. No command lists their aliases or the dictionaries, so it tries each
// string that the search module has written to the snapshot.
func (s *stagedData) readIndexes(conn *checkConn, settings *config.Store) error {
	names, words := s.moduleStrings[rdb.SearchModuleData], s.moduleStrings[rdb.DictionaryModuleData]
	source := newSourceIndexes()
	source.mayLackAliases = s.moduleStrings == nil || names.IsTruncated || words.IsTruncated
	err := source.addMaster(conn, slices.Sorted(maps.Keys(names.Set)), slices.Sorted(maps.Keys(words.Set)))
	s.indexes, s.indexWarnings = source.indexes, source.warnings(source.indexes, settings)
	return err
}

// stageIndexes reads the indexes of a master whose snapshot has data of the search module.
func (l *masterLink) stageIndexes() error {
	isSearch := func(module string) bool { return module == rdb.SearchModuleData || module == rdb.DictionaryModuleData }
	if !slices.ContainsFunc(l.staged.modules, isSearch) {
		return nil
	}
	l.staged.modules = slices.DeleteFunc(l.staged.modules, isSearch)
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel() // closes the connection
	conn, err := l.connect(ctx)
	if err != nil {
		return err
	}
	return l.staged.readIndexes(conn, l.job.Settings)
}

// indexes returns the cluster's indexes.
func (j *job) indexes() (indexSet, error) {
	v, err := j.Server.CallProgram(j.Importer.ctx, "~getindexes")
	if err != nil {
		return indexSet{}, classifyError(err)
	}
	table, err := keyspace.DecodeDefinitions(v.Bulk)
	var set indexSet
	err = cmp.Or(err, set.addTable(table))
	return set, err
}

// setIndexes replaces the cluster's indexes in one transaction.
func (j *job) setIndexes(set indexSet) error {
	if err := j.Server.RunProgram(j.Importer.ctx, "~setindexes", set.table.Encode()); err != nil {
		return classifyError(fmt.Errorf("the search indexes cannot be created: %w", err))
	}
	return awaitLog(j.Importer.ctx, j.Server)
}

// applyIndexChanges applies commands, given in RESP, to the cluster's indexes.
func (l *masterLink) applyIndexChanges(commands []byte) error {
	if len(commands) == 0 {
		return nil
	}
	l.indexesMu.Lock()
	defer l.indexesMu.Unlock()
	set, err := l.job.indexes()
	if err != nil {
		return err
	}
	var unknown []string
	var parser resp.Parser
	limits := resp.DefaultLimits()
	for len(commands) > 0 {
		args, n, _ := parser.Next(commands, &limits) // The batchReader has parsed them before.
		if len(args) < 2 && indexChangeOf(args[0]).keepsKeys() {
			return fatalError{fmt.Errorf("the source sent %.40q without the name of an index", args[0])}
		}
		isKnown := set.edit(args, l.isTroupe)
		if !isKnown {
			unknown = append(unknown, string(args[1]))
		}
		commands = commands[n:]
	}
	if len(unknown) > 0 {
		warnings, err := l.refreshIndexes(&set)
		if err != nil { // The keys are unaffected, so the import continues.
			warnings = []string{fmt.Sprintf("A change to the search index %.80q may be missing (%.200s). "+
				"Run `troupe import check`.", unknown[0], err)}
		}
		l.job.updateIndexWarnings(nil, warnings)
	}
	if set.lacksWords {
		l.job.updateIndexWarnings(nil, []string{wordsWarning})
	}
	return l.job.setIndexes(set)
}

// readIndexes returns the indexes of all masters, once the cluster has caught up with them. The result has only
// those aliases and dictionaries that the cluster knows of.
func (c *checker) readIndexes() (*sourceIndexes, error) {
	local, err := c.job.indexes()
	if err != nil {
		return nil, err
	}
	all := newSourceIndexes()
	all.mayLackAliases = c.links[0].scanner != nil ||
		slices.Contains(c.job.currentStatus().IndexWarnings, aliasesWarning)
	all.indexes.lacksWords = slices.Contains(c.job.currentStatus().IndexWarnings, wordsWarning)
	for i, source := range c.sources {
		if err := all.addMaster(source, local.aliases(), lexicon.DictionaryNames(local.table)); err != nil {
			return nil, err
		}
		if _, _, err := c.read(i, nil); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// compareIndexes compares the cluster's indexes with those that can be imported from the source. It tries again after a
// difference, because FT.INFO cannot be read at a known offset in a Redis Cluster.
func (c *checker) compareIndexes() error {
	var differences []string
	for range exactAttempts {
		outdated := c.job.currentStatus().IndexWarnings
		source, err := c.readIndexes()
		if err != nil {
			return err
		}
		local, err := c.job.indexes()
		if err != nil {
			return err
		}
		c.job.updateIndexWarnings(outdated, source.warnings(local, c.job.Settings))
		differences = source.differences(local)
		if len(differences) == 0 {
			return nil
		}
	}
	for _, difference := range differences {
		if err := c.recordDifference(difference); err != nil {
			return err
		}
	}
	return nil
}

// sameIndex compares the keys and the fields that two indexes cover. FT.INFO does not report all other options.
func sameIndex(a, b *schema.Index) bool {
	sameField := func(a, b schema.Field) bool {
		return a.Name == b.Name && a.Path.String() == b.Path.String() && a.Type == b.Type &&
			a.Vector.Format == b.Vector.Format
	}
	return a.OnJSON == b.OnJSON && slices.Equal(a.Prefixes, b.Prefixes) && a.Filter.Text == b.Filter.Text &&
		slices.EqualFunc(a.Fields, b.Fields, sameField)
}
