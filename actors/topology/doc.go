// Package topology provides a node's read-only view of its cluster, which drives all routing.
//
// Routing has two steps. Slots maps a hash slot to a shard, and an Assignment maps a shard to its primary. The catalog
// stores both, and increments the shard's epoch whenever its primary changes. A Topology is an
// immutable snapshot of both, together with the members, and a Store publishes the latest snapshot to readers without
// locking.
package topology
