// Package replication streams a node's log to its replicas, and maintains the node's own replicas of other nodes.
// Manager is the entry point for both roles.
//
// On the primary, each replica is a remoteReplica with its own replicaLink. The link carries the log records (see
// package changelog), interleaved with snapshots of the shards during a full sync (see package standby). On the
// replica, a localReplica reads the link on an event loop that runs no commands, acknowledges frames as soon as they
// arrive, and applies them afterwards.
//
// Once a replica holds every shard, the catalog adds it to the in-sync set, which makes it eligible for promotion.
// Invariant: the primary's output waits for a replica's acknowledgements from before it proposes adding the replica
// until it knows that the catalog has removed it. Every in-sync replica therefore holds every acknowledged write.
//
// A replica becomes the primary by failover (Manager.Promote) or by a planned switchover (Manager.Switchover).
package replication
