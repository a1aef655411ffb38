// Package export lets a redis-server be a replica of the whole cluster: it answers SYNC, PSYNC and REPLCONF.
//
// The node that a replica connects to takes a snapshot of all shards (package snapshot), and from the moment of that
// snapshot on merges the feeds of all nodes into the replica's stream (stream.go). Each
// replica has a snapshot and a stream of its own. If a stream cannot go on, as a shard has moved or a node does not answer, the
// replica's connection is closed and its next PSYNC gets a full resynchronization.
package downstream
