// Package feed carries the changes of shards to replicas that are Redis servers, as the commands that a redis-server would
// propagate. Each Shard collects its commands, the node's Feed puts them in order, and a Merger makes one replication stream
// of the feeds of all nodes. None of this exists while there is no replica.
//
// A feed is complete or broken. When a shard changes in a way that no command tells, as by a move or a failover, the feed
// breaks, and its replicas begin again with a snapshot.
package feed
