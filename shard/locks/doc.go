// Package locks implements the lock table of one shard: which keys sagas have locked, and which sagas and commands are
// waiting for them.
//
// A lock covers one key or all keys of the shard. Locks are exclusive, except that read-only sagas can share the lock
// on a key. Sagas hold their locks until they end. A standalone command takes no lock: it waits until its key is free
// and then runs.
//
// Each key has a queue of waiters, ordered by rank. Sagas are ranked by age, and commands by arrival, behind the sagas
// that were known when they arrived. An older saga therefore never waits behind a younger one, and no waiter starves.
//
// The package does not resolve deadlocks. The engine does that by wound-wait, using Table.Holders.
package locks
