// Package topology provides a node's read-only view of its cluster, which drives all routing.
//
// Routing has two steps. Slots maps a hash slot to a shard, and is fixed for the life of the cluster. An Assignment
// maps a shard to its primary; the catalog decides it and increments its epoch on every change. A Topology is an
// immutable snapshot of both, together with the members, and a Store publishes the latest snapshot to readers without
// locking.
package topology
