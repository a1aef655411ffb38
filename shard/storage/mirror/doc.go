// Package mirror maintains an in-memory replica of another node's shards, so that this node can be promoted if the
// other node's process dies.
//
// The primary sends an ordered sequence of frames: its log records from some position onward, interleaved with
// snapshots of its shards. The records for a shard take effect once the shard's snapshot is consistent. The primary
// announces that point with a frame between two records. A shard that reaches the primary by a move needs no snapshot,
// because all of its data is in the log.
//
// Mirror implements the replica's side of this protocol. FullSync and Link implement the primary's side. Package
// persist rebuilds a Mirror from the node's journal.
package mirror
