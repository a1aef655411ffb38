// Package feed delivers the shards' changes to downstream Redis servers as the commands that a redis-server would
// propagate. Each Shard collects its own commands, the node's Feed orders them, and a Merger combines the feeds of all
// nodes into one replication stream. The package is inactive while there is no downstream server.
//
// A feed never has gaps. If a shard changes in a way that no command can express, such as a move or a failover, the
// feed breaks and the downstream servers start over from a snapshot.
package feed
