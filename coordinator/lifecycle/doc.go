// Package lifecycle manages where the data of a node's shards comes from, and where it goes when the node stops.
//
// Storage restores shards from the data directory and maintains the on-disk log. Promoter opens shards from this node's
// replicas after a failover or a switchover. Shutdown hands the shards off to other nodes, or saves them, before the
// node stops.
package lifecycle
