// Package lifecycle manages where the data of a node's shards comes from, and where it goes when the node stops.
//
// Storage restores shards and replicas from the data directory, and maintains the journal. Shutdown hands the shards
// off to other nodes, or saves them, before the node stops.
package lifecycle
