// Package downstream lets a redis-server replicate the whole cluster. It implements SYNC, PSYNC and REPLCONF.
//
// A connected Redis server is called a follower, and each follower has its own snapshot and replication stream. The
// node that the follower connects to takes a point-in-time snapshot of all shards (package snapshot). It then builds
// the stream by merging every node's change feed from that point onward.
//
// A stream cannot continue if a shard moves or a node is unresponsive. In that case the connection is closed, and the
// follower's next PSYNC gets a full resync.
package downstream
