package upstream

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/search/schema"
)

// maxIndexWarnings limits Status.IndexWarnings, apart from a final omittedWarning.
const maxIndexWarnings = 20

const (
	omittedWarning       = "Further warnings about search indexes are omitted."
	refusedListWarning   = "Search indexes are not imported, because the source refuses FT._LIST."
	hiddenOptionsWarning = "The source does not report the aliases, synonyms and some options of its search indexes, " +
		"such as SKIPINITIALSCAN. An imported index can therefore have more documents, and FT.DROPINDEX refuses DD " +
		"for it. To allow DD, drop the index after the switch and create it again. The cluster has lower limits " +
		"on the size of a document, so compare hash_indexing_failures in FT.INFO before the switch."
)

// sourceIndexes is what masters have reported about their search indexes.
type sourceIndexes struct {
	indexes   indexSet
	skipped   map[string]error // why an index cannot be imported, by the result of escapeLineBreaks for its name
	isRefused bool             // A master has refused to list its indexes.
	settings  searchSettings
}

func newSourceIndexes() *sourceIndexes {
	return &sourceIndexes{indexes: indexSet{}, skipped: map[string]error{}}
}

// addMaster reads the indexes and the search settings of a master.
func (s *sourceIndexes) addMaster(conn *checkConn) error {
	list, err := conn.doOne(request{"FT._LIST"})
	switch {
	case isRefusal(err):
		s.isRefused = s.isRefused || !strings.Contains(err.Error(), "unknown command")
		return nil
	case err != nil:
		return err
	}
	for _, v := range list.Elems {
		name := string(v.Text)
		if err := s.addIndex(conn, slices.Compact([]string{name, unescapeLineBreaks(name)})...); err != nil {
			return err
		}
	}
	return s.settings.addMaster(conn.do)
}

// addIndex reads an index, given the names that it may have.
func (s *sourceIndexes) addIndex(conn *checkConn, names ...string) error {
	failures := 0
	for _, name := range names {
		info, err := conn.do(request{"FT.INFO", name})
		if err != nil {
			return err
		}
		def, err := parseIndexInfo(name, info[0])
		if err == nil {
			s.indexes[name] = def
			continue
		}
		if info[0].Kind == client.Error {
			failures++
		}
		if info[0].Kind != client.Error || failures == len(names) {
			s.skipped[escapeLineBreaks(name)] = err
		}
	}
	return nil
}

// warnings describes what the import has left out, given the cluster's indexes. A skipped index gets no warning if the
// cluster has received its definition through the replication stream.
func (s *sourceIndexes) warnings(local indexSet, settings *config.Store) (warnings []string) {
	if s.isRefused {
		warnings = append(warnings, refusedListWarning)
	}
	if len(local)+len(s.skipped) > 0 {
		warnings = append(warnings, s.settings.warnings(settings)...)
	}
	missing, refusesDD := maps.Clone(s.skipped), false
	for name, def := range local {
		refusesDD = refusesDD || def.HasSkipInitialScan
		if s.indexes[name] == nil {
			delete(missing, escapeLineBreaks(name))
		}
	}
	if refusesDD {
		warnings = append(warnings, hiddenOptionsWarning)
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		warnings = append(warnings,
			fmt.Sprintf("The search index %.80q is not imported (%.200s).", name, missing[name]))
	}
	return warnings
}

// differences describes each index that differs in the cluster, unless the source could not describe it.
func (s *sourceIndexes) differences(local indexSet) (differences []string) {
	add := func(name, difference string) {
		differences = append(differences, fmt.Sprintf("the search index %.80q %s", name, difference))
	}
	for name, def := range s.indexes {
		if local[name] == nil {
			add(name, "exists only in the source")
		} else if !sameIndex(def, local[name]) {
			add(name, "covers other keys or fields")
		}
	}
	for name := range local {
		if s.indexes[name] == nil && s.skipped[escapeLineBreaks(name)] == nil && !s.isRefused {
			add(name, "exists only in the cluster")
		}
	}
	slices.Sort(differences)
	return differences
}

// refreshIndexes asks the master for the effect of commands that could not be replayed, given the names in them. It
// removes the indexes that the master no longer has from set, and adds those with the given names.
func (l *masterLink) refreshIndexes(set indexSet, names []string) (warnings []string, _ error) {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel() // closes the connection
	conn, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	list, err := conn.doOne(request{"FT._LIST"})
	if err != nil {
		return nil, err
	}
	listed := map[string]bool{}
	for _, name := range list.Elems {
		listed[escapeLineBreaks(string(name.Text))] = true
	}
	maps.DeleteFunc(set, func(name string, _ *schema.Index) bool { return !listed[escapeLineBreaks(name)] })
	source := newSourceIndexes()
	for _, name := range names {
		if set[name] != nil || !listed[escapeLineBreaks(name)] {
			continue
		}
		if err := source.addIndex(conn, name); err != nil {
			return nil, err
		}
	}
	maps.Copy(set, source.indexes)
	return source.warnings(set, l.job.Settings), nil
}

// updateIndexWarnings removes the outdated warnings from the status, and then adds the current ones. It logs
// those that are new and specific to this source.
func (j *job) updateIndexWarnings(outdated, current []string) {
	var before, after []string
	j.updateStatus(func(s *Status) {
		kept := slices.DeleteFunc(slices.Clone(s.IndexWarnings), func(w string) bool {
			return slices.Contains(outdated, w)
		})
		for _, warning := range current {
			if !slices.Contains(kept, warning) {
				kept = append(kept, warning)
			}
			if len(kept) > maxIndexWarnings {
				kept = append(kept[:maxIndexWarnings], omittedWarning)
			}
		}
		before, after, s.IndexWarnings = s.IndexWarnings, kept, kept
	})
	for _, warning := range after {
		if !slices.Contains(before, warning) && warning != hiddenOptionsWarning {
			j.Log.Warn("module data outside of keys is not imported", "skipped", warning)
		}
	}
}
