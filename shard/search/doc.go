// Package search keeps the search indexes of one node up to date, and lets a query read them at a snapshot. See
// docs/internals/search.md. Its subpackages parse, index and match, and know nothing about shards.
//
// A Node has one sharedIndex for each definition. Each keyspace on the node is a source, which observes the changes of
// its writers and has a part in each of those indexes. A Search pins a version, waits for the open writers, and then
// reads the parts of the shards that the node serves.
//
// Locks are taken in this order: the mailbox of a shard, sharedIndex.mu, and then any one of the remaining locks.
package search
