// Package downstream lets a redis-server replicate the whole cluster. It implements SYNC, PSYNC and REPLCONF.
//
// The node that a downstream server connects to takes a snapshot of all shards (package snapshot). From the snapshot's
// cut onward, it merges the change feeds of all nodes into one replication stream. Each connected server is a follower
// with its own snapshot and stream. If a stream cannot continue, because a shard has moved or a node is unresponsive,
// the connection is closed and the next PSYNC gets a full resync.
package downstream
