package upstream

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/definitions"
)

// maxIndexWarnings limits Status.IndexWarnings, apart from a final omittedWarning.
const maxIndexWarnings = 20

const (
	omittedWarning     = "Further warnings about search indexes are omitted."
	refusedListWarning = "Search indexes are not imported, because the source refuses FT._LIST."
	aliasesWarning     = "Aliases of search indexes may be missing, and so may dictionaries, because the source " +
		"has no command that lists them. Add them with FT.ALIASUPDATE and FT.DICTADD after the switch."
	hiddenOptionsWarning = "The source does not report some options of its search indexes, such as SKIPINITIALSCAN. " +
		"An imported index can therefore have other documents, and FT.DROPINDEX refuses DD " +
		"for it. To allow DD, drop the index after the switch and create it again. The cluster has lower limits " +
		"on the size of a document, so compare hash_indexing_failures in FT.INFO before the switch."
)

// sourceIndexes is what masters have reported about their search indexes.
type sourceIndexes struct {
	indexes        indexSet
	skipped        map[string]error // why an index cannot be imported, by the result of escapeLineBreaks for its name
	isRefused      bool             // A master has refused to list its indexes.
	mayLackAliases bool             // This also applies to dictionaries.
	notes          []string         // further warnings
	settings       searchSettings
}

func newSourceIndexes() *sourceIndexes {
	return &sourceIndexes{skipped: map[string]error{}}
}

// addMaster reads the indexes and the search settings of a master, and the aliases and dictionaries among the
// candidates.
func (s *sourceIndexes) addMaster(conn *checkConn, aliases, dictionaries []string) error {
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
	if err := s.addAliases(conn, aliases); err != nil {
		return err
	}
	if err := s.addSynonyms(conn); err != nil {
		return err
	}
	if err := s.addDictionaries(conn, dictionaries); err != nil {
		return err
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
			if err := s.findPhonetic(conn, def); err != nil {
				return err
			}
			s.indexes.put(def)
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

// addAliases adds each candidate for which FT.INFO describes an index with another name.
func (s *sourceIndexes) addAliases(conn *checkConn, candidates []string) error {
	var requests []request
	for _, name := range slices.DeleteFunc(candidates, s.indexes.has) {
		requests = append(requests, request{"FT.INFO", name})
	}
	return conn.pipeline(requests, func(i int, info client.Value) error {
		if info.Kind == client.Error {
			return nil
		}
		index := string(replyFields(info)["index_name"].Text)
		if !s.indexes.has(index) {
			index = unescapeLineBreaks(index)
		}
		s.indexes.setAlias(requests[i][1], index)
		return nil
	})
}

// warnings describes what the import has left out, given the cluster's indexes. A skipped index gets no warning if the
// cluster has received its definition through the replication stream.
func (s *sourceIndexes) warnings(local indexSet, settings *config.Store) (warnings []string) {
	if s.isRefused {
		warnings = append(warnings, refusedListWarning)
	}
	if local.table.Len()+len(s.skipped) > 0 {
		warnings = append(warnings, s.settings.warnings(settings)...)
	}
	warnings = append(warnings, s.notes...)
	if s.mayLackAliases && local.table.Len() > 0 {
		warnings = append(warnings, aliasesWarning)
	}
	if s.indexes.lacksWords {
		warnings = append(warnings, wordsWarning)
	}
	missing, refusesDD := maps.Clone(s.skipped), false
	for _, def := range local.all() {
		refusesDD = refusesDD || def.HasSkipInitialScan
		if !s.indexes.has(def.Name) {
			delete(missing, escapeLineBreaks(def.Name))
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
	for _, def := range s.indexes.all() {
		if !local.has(def.Name) {
			add(def.Name, "exists only in the source")
		} else if !sameIndex(def, local.get(def.Name)) {
			add(def.Name, "covers other keys or fields")
		}
	}
	for _, def := range local.all() {
		if !s.indexes.has(def.Name) && !s.isSkipped(def.Name) {
			add(def.Name, "exists only in the cluster")
		}
	}
	for _, alias := range local.aliases() {
		index := definitions.Resolve(local.table, alias)
		if s.indexes.has(index) && definitions.Resolve(s.indexes.table, alias) != index {
			add(index, fmt.Sprintf("has the alias %.80q only in the cluster", alias))
		}
	}
	differences = append(differences, s.wordDifferences(local)...)
	slices.Sort(differences)
	return differences
}

// isSkipped reports whether the source may have an index that it could not describe.
func (s *sourceIndexes) isSkipped(name string) bool {
	return s.isRefused || s.skipped[escapeLineBreaks(name)] != nil
}

// refreshIndexes asks the master for the effect of commands that could not be replayed, and applies that to set.
func (l *masterLink) refreshIndexes(set *indexSet) (warnings []string, _ error) {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel() // closes the connection
	conn, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	source := newSourceIndexes()
	if err := source.addMaster(conn, nil, nil); err != nil {
		return nil, err
	}
	for _, def := range set.all() {
		if !source.indexes.has(def.Name) && !source.isSkipped(def.Name) {
			set.drop(def.Name)
		}
	}
	for _, def := range source.indexes.all() {
		set.update(def)
		set.addSynonyms(def.Name, source.indexes.synonyms(def.Name).All())
	}
	return source.warnings(*set, l.job.Settings), nil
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
