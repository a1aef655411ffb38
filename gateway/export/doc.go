// Package export lets a redis-server be a replica of the whole cluster: it answers SYNC, PSYNC and REPLCONF.
//
// The node that a replica connects to makes a snapshot of all shards that is exact at one moment (snapshot.go), and from that
// moment on merges the feeds of all nodes into the replica's stream (stream.go). Each node's part in both is a source. Each
// replica has a snapshot and a stream of its own. If a stream cannot go on, as a shard has moved or a node does not answer, the
// replica's connection is closed and its next PSYNC gets a full resynchronization.
package export
