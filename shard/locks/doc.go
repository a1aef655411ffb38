// Package locks implements the lock table of one shard. The table records which keys sagas have locked, and which sagas
// and commands are waiting for them.
//
// A lock covers one key or all keys of the shard. Locks are exclusive, except that read-only sagas can share the lock
// on a key. Sagas hold their locks until they end. A standalone command takes no lock: it waits until its key is free
// and then runs.
//
// Each key has a queue of waiters, ordered by rank. Sagas are ranked by age. A command is ranked behind every saga seen
// so far and behind earlier commands. An older saga therefore never queues behind a younger saga, and no waiter
// starves.
//
// The package does not resolve deadlocks. The engine does that by wound-wait, using Table.Holders.
package locks
