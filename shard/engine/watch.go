package engine

import "github.com/troupedb/troupe/shard/keyspace"

// WATCH: a shard keeps an entry for each watched key with the version of its
// last change. A watcher remembers the version at which it began; EXEC compares.

type watchKey struct {
	db   uint8
	name string
}

type watchEntry struct {
	watchers int
	changed  uint64 // version of the last change since the entry is there
}

// Watch adds a watcher to a key. It returns the key's version, for Unchanged.
func (e *Engine) Watch(k *keyspace.Key) (version uint64) {
	e.KS.HideExpired = false
	e.KS.Peek(k) // removes an expired key now, so that this is no change later
	at := watchKey{k.DB, string(k.Name)}
	entry := e.watched[at]
	if entry == nil {
		// An earlier watcher, or one at another node, may have missed changes since: the
		// key counts as changed for it.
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

// Unchanged tells whether the key has not changed since that version.
func (e *Engine) Unchanged(k *keyspace.Key, version uint64) bool {
	e.KS.HideExpired = false
	e.KS.Peek(k) // expiry between WATCH and EXEC is a change
	entry := e.watched[watchKey{k.DB, string(k.Name)}]
	return entry != nil && entry.changed < version
}

// Unwatch ends one watcher's watch of a key.
func (e *Engine) Unwatch(k *keyspace.Key) {
	at := watchKey{k.DB, string(k.Name)}
	if entry := e.watched[at]; entry != nil {
		if entry.watchers--; entry.watchers == 0 {
			delete(e.watched, at)
		}
	}
}

// Watched returns how many keys are watched.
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

// TouchDB counts the watched keys of a database as changed that exist in it or in the database
// other. With SWAPDB, other is the one that replaces db; with a flush, it is db.
func (e *Engine) TouchDB(db, other int) {
	var at []watchKey
	for k := range e.watched {
		if int(k.db) == db {
			at = append(at, k)
		}
	}
	sortKeys(at) // map order must not have effects: Peek may expire keys
	for _, k := range at {
		var here, there keyspace.Key
		e.KS.Key(&here, db, []byte(k.name))
		e.KS.Key(&there, other, []byte(k.name))
		if e.KS.Peek(&here) != 0 || e.KS.Peek(&there) != 0 {
			e.touchWatched(&here)
		}
	}
}
