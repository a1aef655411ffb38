// Package persist stores the data of a node's shards on disk.
//
// A Store writes the node's log (package changelog) to a sequence of segment files, each named after its starting
// position. Periodically the Store takes checkpoints. A checkpoint is a copy of one shard, taken while the shard keeps
// serving, that is consistent at some log position. The Store then removes the segments that are no longer needed. Open
// loads the checkpoints and replays the records that follow each of them.
//
// Both kinds of file are sequences of checksummed frames. A crash may leave a torn write at the end of the log, which
// Open truncates. Any other damage is an error. To tell the two apart, each log frame records the log's durable
// position at the time of writing: a bad frame before that position is corruption, not a torn write. A separate
// file records the range of positions that the log must cover, so that Open also detects missing segments.
//
// A Spool uses the same frame format to store the data that a replica receives from its primary.
package persist
