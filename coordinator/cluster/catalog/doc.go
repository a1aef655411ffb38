// Package catalog defines the metadata that the cluster agrees on through Raft: the members, the assignment of shards
// to members, and the settings, scripts and functions that all nodes share. It contains four pure state machines, which
// package cluster drives with time, messages and log entries.
//
// State is the replicated state machine. Every member applies the same entries in the same order. An entry that changes
// the state increments the epoch, unless it only records a recovery point. A refused entry changes nothing. Most
// entries carry the epoch, incarnation, term or move ID that their proposer saw, so that a late or duplicate entry has
// no effect. The others have an identity, under which the catalog remembers their outcomes (see State.Identify).
//
// Lease runs on every node and determines whether the node may serve. LeaseManager runs on the leader, grants the
// leases and decides which members are down.
//
//   - A node may serve until LeaseDuration after it sent its latest acknowledged heartbeat, measured on its own
//     monotonic clock.
//   - The leader marks a node down DownAfter after it last acknowledged a heartbeat from that node, measured on the
//     leader's clock.
//
// A heartbeat is always sent before it is acknowledged, so a node stops serving before it is marked down. This assumes
// that no clock runs more than 25% faster than another (DownAfter/LeaseDuration), and that the clocks keep running
// while a machine is suspended. Before acknowledging a heartbeat, the leader must confirm its leadership with a quorum
// and apply all entries committed by then.
//
// Controller runs on the leader. It chooses the Raft voters, starts failovers, and moves shards to balance the cluster
// and to drain leaving members. It only reads the state and makes proposals, so nothing is lost when the leader
// changes.
package catalog
