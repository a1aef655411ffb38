package keyspace

import "github.com/troupedb/troupe/shard/txn"

// Indexer holds the search indexes of a node. Package search implements it.
type Indexer interface {
	// Attach gives ks an IndexSource, unless it already has one from this Indexer.
	Attach(ks *Keyspace)
}

// IndexSource passes the changes of one keyspace to the search indexes of its node. It goes wherever the keyspace goes,
// and only the keyspace's owner may call it. See docs/internals/search.md.
type IndexSource interface {
	// WillDefine reports that the keyspace's definitions are about to change.
	WillDefine()
	// Commit and Abort end the changes of a writer (see Keyspace.Writer), which must have been logged or rolled back.
	Commit(writer uint64, version txn.Version)
	Abort(writer uint64)
	// KeyWork estimates the work of indexing a key once it has grown by the given number of bytes, and CommitWork that
	// of a writer's Commit. The unit is that of engine.Request.MaxElements.
	KeyWork(k *Key, addedBytes int) int
	CommitWork(writer uint64) int
	// Expose indexes the uncommitted changes of the current writer, which must have locked all keys, so that it can
	// search them.
	Expose()
	// SetInDoubt records whether a writer's outcome is in doubt.
	SetInDoubt(writer uint64, inDoubt bool)
	// Backfill indexes some of the keys that predate an index, and reports whether it should be called again soon.
	Backfill() (hasMore bool)
	// Serve records that the keyspace holds an open shard. Searches are refused unless it is also available.
	Serve(shard int, epoch uint64, available bool)
	// StopServing undoes Serve, and ends all writers.
	StopServing()
	// Narrowed reports that the keyspace has lost slots.
	Narrowed()
	// Close removes the keyspace's documents from the indexes.
	Close()
}

// DetachIndexes closes the keyspace's IndexSource, if it has one.
func (ks *Keyspace) DetachIndexes() {
	if ks.IndexSource != nil {
		ks.IndexSource.Close()
		ks.IndexSource = nil
	}
}
