package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// The surplus consists of the selected keys and libraries that the cluster has and the backup lacks. --replace deletes
// it.

// keySet holds the sorted hashes of keys, which take eight bytes each. A collision can only spare a surplus key.
type keySet []uint64

var keySeed = maphash.MakeSeed()

func hashKey(db int, key []byte) uint64 { return maphash.Bytes(keySeed, key) + uint64(db) }

func (s keySet) has(db int, key []byte) bool {
	_, found := slices.BinarySearch(s, hashKey(db, key))
	return found
}

func (m *mergeRun) deleteSurplus() error {
	libraries, err := m.clusterLibraries()
	if err != nil {
		return err
	}
	if err := m.scanSurplus(m.deleteKeys); err != nil {
		return err
	}
	for _, name := range without(libraries, m.fileLibraries()) {
		if _, err := m.node.Call("FUNCTION", "DELETE", name); err != nil {
			return err
		}
		m.deletedLibraries++
	}
	return nil
}

func (m *mergeRun) deleteKeys(keys []string) error {
	results, err := m.sendForEach("UNLINK", keys)
	for _, existed := range results {
		if existed {
			m.deleted++
		}
	}
	return err
}

// scanSurplus calls visit with batches of surplus keys, while their database is selected.
func (m *mergeRun) scanSurplus(visit func(keys []string) error) error {
	if !m.selection.HasKeys() {
		return nil
	}
	if err := m.requireAllKeysVisible(); err != nil {
		return err
	}
	for db := range keyspace.Databases {
		if !m.selection.HasDatabase(db) {
			continue
		}
		if err := m.selectDB(db); err != nil {
			return err
		}
		if err := m.scanDatabase(visit); err != nil {
			return err
		}
	}
	return nil
}

func (m *mergeRun) requireAllKeysVisible() error {
	text, err := m.node.Call("INFO", "cluster")
	if err == nil && strings.Contains(text, "cluster_enabled:1") {
		return errors.New("a port in cluster mode shows only one node's keys, so it cannot be searched for those " +
			"that --replace deletes; select a standard port with --port")
	}
	return err
}

func (m *mergeRun) scanDatabase(visit func(keys []string) error) error {
	covered := dump.PartialSlots(m.file) // A partial snapshot says nothing about the other slots.
	for cursor := "0"; m.ctx.Err() == nil; {
		m.progress(fmt.Sprintf("Searching database %d for keys that the backup lacks.", m.db))
		v, err := m.node.Query("SCAN", cursor, "COUNT", strconv.Itoa(maxMergeBatchKeys))
		if err != nil || len(v.Elems) != 2 {
			return cmp.Or(err, errors.New("the reply to SCAN is malformed"))
		}
		var keys []string
		for _, key := range v.Elems[1].Elems {
			if m.selection.HasKey(m.db, key.Text, m.patterns) && !m.inFile.has(m.db, key.Text) &&
				(covered == nil || covered.Has(int(slot.Under(m.patterns, key.Text)))) {
				keys = append(keys, string(key.Text))
			}
		}
		cursor = string(v.Elems[0].Text)
		if err := visit(keys); err != nil || cursor == "0" {
			return err
		}
	}
	return context.Cause(m.ctx)
}

// clusterLibraries returns the names of the cluster's selected libraries.
func (m *mergeRun) clusterLibraries() (names []string, _ error) {
	if !m.selection.HasLibraries() || m.librariesLost && m.keyByKey() {
		return nil, nil
	}
	v, err := m.node.Query("FUNCTION", "LIST")
	for _, library := range v.Elems {
		if len(library.Elems) > 1 && m.selection.HasLibrary(string(library.Elems[1].Text)) {
			names = append(names, string(library.Elems[1].Text))
		}
	}
	return names, err
}

// fileLibraries returns the names of the file's selected libraries.
func (m *mergeRun) fileLibraries() (names []string) {
	for _, code := range m.file.Libraries {
		name, _ := script.LibraryName(code) // A node refuses a library without a name when it is loaded.
		names = append(names, name)
	}
	return names
}

// without returns the names that are not among the others.
func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
