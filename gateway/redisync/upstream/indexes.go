package upstream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// The search module's data in a snapshot has a format that changes with its releases, so the import asks each master
// for its indexes instead. The answer is newer than the snapshot, and all masters of a Redis Cluster replicate the same
// changes. Both are harmless, because a replicated change takes effect whether or not its index exists.

// indexSet holds search indexes by their names.
type indexSet map[string]*schema.Index

// addTable adds the indexes of a table that Troupe has written.
func (set indexSet) addTable(table *keyspace.Definitions) error {
	indexes, err := definitions.Indexes(table)
	for _, def := range indexes {
		set[def.Name] = def
	}
	return err
}

// addMaster adds the indexes of a master. It returns a sentence about each one that it leaves out.
func (set indexSet) addMaster(conn *checkConn) (skipped []string, _ error) {
	list, err := conn.doOne(request{"FT._LIST"})
	switch {
	case isRefusal(err) && strings.Contains(err.Error(), "unknown command"):
		return nil, nil
	case isRefusal(err):
		return []string{"Search indexes are not imported, because the source refuses FT._LIST."}, nil
	case err != nil:
		return nil, err
	}
	for _, name := range list.Elems {
		info, err := conn.do(request{"FT.INFO", string(name.Text)})
		if err != nil {
			return nil, err
		}
		def, err := parseIndexInfo(info[0])
		if err == nil {
			set[def.Name] = def
		} else if len(skipped) < maxExamples {
			skipped = append(skipped, fmt.Sprintf("The search index %.80q is not imported (%.200s).", name.Text, err))
		}
	}
	return skipped, nil
}

// stageIndexes reads the indexes of a master whose snapshot has data of the search module.
func (l *masterLink) stageIndexes() error {
	i := slices.Index(l.staged.modules, rdb.SearchModuleData)
	if i < 0 {
		return nil
	}
	l.staged.modules = slices.Delete(l.staged.modules, i, i+1)
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel() // closes the connection
	conn, err := l.connect(ctx)
	if err != nil {
		return err
	}
	l.staged.skipped, err = l.staged.indexes.addMaster(conn)
	return err
}

// indexes returns the cluster's indexes.
func (j *job) indexes() (indexSet, error) {
	v, err := j.Server.CallProgram(j.Importer.ctx, "~getindexes")
	if err != nil {
		return nil, classifyError(err)
	}
	table, err := keyspace.DecodeDefinitions(v.Bulk)
	set := indexSet{}
	return set, cmp.Or(err, set.addTable(table))
}

// setIndexes replaces the cluster's indexes in one transaction.
func (j *job) setIndexes(set indexSet) error {
	var args [][]byte
	for _, def := range set {
		args = append(args, []byte(def.Encode()))
	}
	if err := j.Server.RunProgram(j.Importer.ctx, "~setindexes", args...); err != nil {
		return classifyError(fmt.Errorf("the search indexes cannot be created: %w", err))
	}
	return awaitLog(j.Importer.ctx, j.Server)
}

// indexChange is what a replicated command does to the indexes.
type indexChange int

const (
	keepsIndexes indexChange = iota
	createsIndex
	dropsIndex
	// dropsAllIndexes is the effect of a flush in Redis, whichever database it concerns.
	dropsAllIndexes
)

// indexChangeOf returns the effect of a command. Redis 8 replicates the module's names with a leading underscore.
func indexChangeOf(name []byte) indexChange {
	name = bytes.TrimPrefix(name, []byte("_"))
	is := func(word string) bool { return engine.IsKeyword(name, word) }
	switch {
	case is("FT._CREATEIFNX"), is("FT.CREATE"):
		return createsIndex
	case is("FT._DROPINDEXIFX"), is("FT._DROPIFX"):
		return dropsIndex
	case is("FLUSHDB"), is("FLUSHALL"):
		return dropsAllIndexes
	}
	return keepsIndexes
}

// keepsKeys reports whether the command changes an index and nothing else. If it has deleted documents, the master
// replicates that separately.
func (c indexChange) keepsKeys() bool { return c == createsIndex || c == dropsIndex }

// edit applies a command that has succeeded on a master.
func (set indexSet) edit(args [][]byte) error {
	change := indexChangeOf(args[0])
	switch {
	case change == dropsAllIndexes:
		clear(set)
	case len(args) < 2:
		return errors.New("it names no index")
	case change == dropsIndex:
		delete(set, string(args[1]))
	default:
		def, err := schema.Parse(args[1:])
		if err != nil {
			return err
		}
		set[def.Name] = def
	}
	return nil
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
	var parser resp.Parser
	limits := resp.DefaultLimits()
	for len(commands) > 0 {
		args, n, _ := parser.Next(commands, &limits) // The batchReader has parsed them before.
		if err := set.edit(args); err != nil {
			return fatalError{fmt.Errorf("%s failed on this cluster: %w; %s",
				describeCommand(commands, 0), err, unsupportedAdvice)}
		}
		commands = commands[n:]
	}
	return l.job.setIndexes(set)
}

// sourceIndexes returns the indexes of all masters, once the cluster has caught up with them. skipped is as for
// indexSet.addMaster.
func (c *checker) sourceIndexes() (set indexSet, skipped []string, _ error) {
	set = indexSet{}
	for i, source := range c.sources {
		more, err := set.addMaster(source)
		if err == nil {
			_, _, err = c.read(i, nil)
		}
		if err != nil {
			return nil, nil, err
		}
		skipped = append(skipped, more...)
	}
	return set, skipped, nil
}

// compareIndexes compares the cluster's indexes with those that can be imported from the source. It tries again after a
// difference, because FT.INFO cannot be read at a known offset in a Redis Cluster.
func (c *checker) compareIndexes() error {
	for range exactAttempts {
		source, skipped, err := c.sourceIndexes()
		if err != nil {
			return err
		}
		local, err := c.job.indexes()
		if len(skipped) > 0 { // The stream may have created an index that the source does not describe.
			maps.DeleteFunc(local, func(name string, _ *schema.Index) bool { return source[name] == nil })
		}
		c.result.Skipped = joinDistinct(skipped)
		if err != nil || maps.EqualFunc(source, local, sameIndex) {
			return err
		}
	}
	return c.recordDifference(diffIndexes)
}

// sameIndex compares the keys and the fields that two indexes cover. FT.INFO does not report all other options.
func sameIndex(a, b *schema.Index) bool {
	sameField := func(a, b schema.Field) bool {
		return a.Name == b.Name && a.Path.String() == b.Path.String() && a.Type == b.Type &&
			a.Vector.Format == b.Vector.Format
	}
	return a.OnJSON == b.OnJSON && slices.Equal(a.Prefixes, b.Prefixes) &&
		slices.EqualFunc(a.Fields, b.Fields, sameField)
}

// joinDistinct joins sentences, which several masters may have contributed.
func joinDistinct(sentences []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(sentences))), " ")
}
