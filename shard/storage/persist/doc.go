// Package persist stores the data of a node's shards on disk.
//
// A Store writes the journal, a sequence of entries that each belong to a log (package changelog) and carry a position
// in that log. An offset is a place in the journal, measured in bytes from its start. The journal is divided into
// segment files, each named after its starting offset. Periodically the Store takes checkpoints. A checkpoint is a copy
// of one shard, taken while the shard keeps serving, that is consistent at some log position. The Store then removes
// the segments that are no longer needed. Open loads the checkpoints and replays the records that follow each of them.
//
// Both kinds of file are sequences of checksummed frames. A crash may leave a torn write at the end of the journal,
// which Open truncates. Any other damage is an error. To tell the two apart, each frame of the journal records the
// durable offset at the time of writing: a bad frame before that offset is corruption, not a torn write. A separate
// file records the range of offsets that the journal must cover, so that Open also detects missing segments.
//
// The journal holds the node's own log and the logs that it replicates, in the order in which the node received them. A
// shard's data can therefore pass from one log to another, as it does in a promotion, without being written again.
package persist
