// Package standby maintains an in-memory replica of another node's shards, from which this node can be promoted if that
// node's process dies.
//
// The primary sends an ordered sequence of frames: the records of its log from some position onward, interleaved with
// snapshots of its shards. The records for a shard take effect once its snapshot is consistent, which the primary
// announces between two records. A shard that arrives by a move needs no snapshot, because all of its data is in the
// log.
//
// Standby is the replica's side, and FullSync and Link are the primary's. Loader rebuilds a Standby from frames that
// were saved on disk.
package standby
