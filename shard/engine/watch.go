package engine

import "github.com/troupedb/troupe/shard/keyspace"

// watchTable implements WATCH. For each watched key, it stores the version of the key's last change. A watcher
// remembers the version at which it started watching, and EXEC compares the two versions. The zero value is an empty
// table.
type watchTable struct {
	entries map[keyID]*watchEntry
	version uint64 // the last version issued for any key
}

type watchEntry struct {
	watchers int
	created  uint64 // the last version that was issued before the entry existed
	changed  uint64 // version of the last change since the entry was created
}

// len returns the number of watched keys.
func (t *watchTable) len() int { return len(t.entries) }

// add adds a watcher to a key and returns the version to pass to unchanged.
func (t *watchTable) add(ks *keyspace.Keyspace, k *keyspace.Key) (version uint64) {
	ks.HideExpired = false
	ks.Peek(k) // remove an expired key now, so that its expiry does not count as a change later
	id := keyID{k.DB, string(k.Name)}
	entry := t.entries[id]
	if entry == nil {
		if t.entries == nil {
			t.entries = map[keyID]*watchEntry{}
		}
		// A client that started watching before this entry existed, possibly while the shard was on another node, may
		// have missed changes. Starting at the current version makes the key count as changed for that client.
		entry = &watchEntry{created: t.version, changed: t.version}
		t.entries[id] = entry
	}
	entry.watchers++
	t.version++
	if ks.Journaling() {
		added := t.version
		ks.AddUndo(func() { t.remove(id, added) })
	}
	return t.version
}

// remove releases the watch with the given version. It ignores a watch that predates the entry, as after a failover or
// a move, because releasing it could delete the entry and abort the transaction of a current watcher.
func (t *watchTable) remove(id keyID, version uint64) {
	if entry := t.entries[id]; entry != nil && version > entry.created {
		if entry.watchers--; entry.watchers == 0 {
			delete(t.entries, id)
		}
	}
}

// clear removes all watchers.
func (t *watchTable) clear() { t.entries = nil }

// skipTo makes all future versions greater than version.
func (t *watchTable) skipTo(version uint64) { t.version = max(t.version, version) }

// unchanged reports whether the key is unchanged since add returned version.
func (t *watchTable) unchanged(ks *keyspace.Keyspace, k *keyspace.Key, version uint64) bool {
	ks.HideExpired = false
	ks.Peek(k) // expiry between WATCH and EXEC counts as a change
	entry := t.entries[keyID{k.DB, string(k.Name)}]
	return entry != nil && entry.changed < version
}

// touch marks a key as changed, if it is watched.
func (t *watchTable) touch(ks *keyspace.Keyspace, k *keyspace.Key) {
	if entry := t.entries[keyID{k.DB, string(k.Name)}]; entry != nil {
		if prev := entry.changed; ks.Journaling() {
			ks.AddUndo(func() { entry.changed = prev })
		}
		t.version++
		entry.changed = t.version
	}
}

// touchDB marks each watched key of db as changed if it exists in db or in other. For SWAPDB, other is the database
// that replaces db; for a flush, it is db itself.
func (t *watchTable) touchDB(ks *keyspace.Keyspace, db, other int) {
	for _, name := range sortedNames(t.entries, db) { // Peek may expire keys, so the order matters
		var key, otherKey keyspace.Key
		ks.Key(&key, db, []byte(name))
		ks.Key(&otherKey, other, []byte(name))
		if ks.Peek(&key) != 0 || ks.Peek(&otherKey) != 0 {
			t.touch(ks, &key)
		}
	}
}

// Watch adds a watcher to a key and returns the version to pass to Unchanged.
func (e *Engine) Watch(k *keyspace.Key) (version uint64) { return e.watches.add(e.KS, k) }

// Unchanged reports whether the key is unchanged since Watch returned version.
func (e *Engine) Unchanged(k *keyspace.Key, version uint64) bool {
	return e.watches.unchanged(e.KS, k, version)
}

// Unwatch releases a watch, given the version that Watch returned.
func (e *Engine) Unwatch(k *keyspace.Key, version uint64) {
	e.watches.remove(keyID{k.DB, string(k.Name)}, version)
}

// WatchedKeyCount returns the number of watched keys.
func (e *Engine) WatchedKeyCount() int { return e.watches.len() }
