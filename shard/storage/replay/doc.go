// Package replay carries out a node's log of changes (shard/storage/changelog) on copies of its shards: those that the node's
// next process finds on the disk (shard/storage/persist), and those that another node has (shard/storage/standby).
package replay
