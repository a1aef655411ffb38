package engine

import "github.com/troupedb/troupe/shard/keyspace"

// To implement WATCH, a shard keeps an entry for each watched key with the version of its last change. A watcher
// remembers the version at which it started watching, and EXEC compares the two.

type watchKey struct {
	db   uint8
	name string
}

type watchEntry struct {
	watchers int
	changed  uint64 // version of the last change since the entry was created
}

// Watch adds a watcher to a key and returns the version to pass to Unchanged.
func (e *Engine) Watch(k *keyspace.Key) (version uint64) {
	e.KS.HideExpired = false
	e.KS.Peek(k) // remove an expired key now, so that its expiry does not count as a change later
	at := watchKey{k.DB, string(k.Name)}
	entry := e.watched[at]
	if entry == nil {
		// An earlier watcher, possibly from when the shard was on another node, may have missed changes, so the key
		// counts as changed for it.
		entry = &watchEntry{changed: e.versions}
		e.watched[at] = entry
	}
	entry.watchers++
	e.versions++
	if e.KS.Journaling() {
		key := keyspace.Key{DB: k.DB, Name: []byte(at.name)}
		e.KS.AddUndo(func() { e.Unwatch(&key) })
	}
	return e.versions
}

// Unchanged reports whether the key is unchanged since Watch returned version.
func (e *Engine) Unchanged(k *keyspace.Key, version uint64) bool {
	e.KS.HideExpired = false
	e.KS.Peek(k) // expiry between WATCH and EXEC counts as a change
	entry := e.watched[watchKey{k.DB, string(k.Name)}]
	return entry != nil && entry.changed < version
}

// Unwatch removes one watcher from a key.
func (e *Engine) Unwatch(k *keyspace.Key) {
	at := watchKey{k.DB, string(k.Name)}
	if entry := e.watched[at]; entry != nil {
		if entry.watchers--; entry.watchers == 0 {
			delete(e.watched, at)
		}
	}
}

// Watched returns the number of watched keys.
func (e *Engine) Watched() int { return len(e.watched) }

func (e *Engine) touchWatched(k *keyspace.Key) {
	if entry := e.watched[watchKey{k.DB, string(k.Name)}]; entry != nil {
		if was := entry.changed; e.KS.Journaling() {
			e.KS.AddUndo(func() { entry.changed = was })
		}
		e.versions++
		entry.changed = e.versions
	}
}

// TouchDB marks each watched key of db as changed if it exists in db or in other. For SWAPDB, other is the database
// that replaces db; for a flush, it is db itself.
func (e *Engine) TouchDB(db, other int) {
	var at []watchKey
	for k := range e.watched {
		if int(k.db) == db {
			at = append(at, k)
		}
	}
	sortKeys(at) // Peek may expire keys, so the order must be deterministic
	for _, k := range at {
		var here, there keyspace.Key
		e.KS.Key(&here, db, []byte(k.name))
		e.KS.Key(&there, other, []byte(k.name))
		if e.KS.Peek(&here) != 0 || e.KS.Peek(&there) != 0 {
			e.touchWatched(&here)
		}
	}
}
