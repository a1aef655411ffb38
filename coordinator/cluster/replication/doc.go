// Package replication streams a node's log to its replicas, and maintains the node's own replicas of other nodes.
// Manager is the entry point for both roles.
//
// On the primary, each replica is a remoteReplica, an actor that drives a primary.Machine. Its replicaLink carries the
// records of the replica's shards (see package changelog), interleaved with snapshots during a full sync (see package
// mirror). On the replica, a localReplica reads the link on a dedicated event loop. It acknowledges frames once they
// are in its journal, or on arrival if it has none, and applies them once they are committed (see package replica).
//
// Once a replica holds a shard, the catalog adds it to the shard's in-sync set, which makes it eligible for promotion.
// Invariant: every member of a shard's in-sync set holds every acknowledged write to it (see
// topology.Assignment.InSync). To maintain the invariant, the primary starts waiting for a replica's acknowledgements
// before it proposes adding the replica, and stops only when it knows that the catalog has removed the replica.
//
// A replica becomes the primary by failover (Manager.Seal) or by a planned switchover (Manager.Switchover). In both
// cases its data passes through the node's table of copies (Manager.Promote). A switchover can be temporary, as in a
// graceful restart. The old primary then remains the shards' preferred primary, and a second switchover, called a
// switchback, returns the shards to it.
package replication
