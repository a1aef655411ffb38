// Package persist stores the data of a node's shards on disk.
//
// A Store writes the node's log (package changelog) to a sequence of segment files, each named after the position at
// which it starts. Periodically the Store takes checkpoints: it copies each shard, which keeps serving, to a file that
// is consistent at some log position, and then removes the segments that are no longer needed. Open loads the
// checkpoints and replays the records that follow each one.
//
// Both kinds of file are sequences of checksummed frames. A crash may leave a torn write at the end of the log, which
// Open truncates. Any other damage is an error. Each frame of the log records how far the log was durable when it was
// written, so a bad frame before that position is corruption and not a torn write.
//
// A Spool uses the same frames to store what a replica receives from its primary.
package persist
