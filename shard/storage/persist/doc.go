// Package persist keeps the data of a node's shards on its disk.
//
// A Store writes the node's log of changes (shard/storage/changelog) to a sequence of segments. A segment's name is the
// position at which it begins. Now and then the Store makes a checkpoint: it copies each shard, while that serves,
// to a file of its own, which is exact at a position of the log. After that the segments before are removed.
// Open reads the checkpoints, and carries out the records of the log that come after each.
//
// Both kinds of files are sequences of frames, see frame. A crash may leave the end of the newest segment
// unfinished; Open cuts that off. Any other damage is an error. Each frame of the log says up to where the log
// was durable when it was written, so a bad frame before that is damage, not an unfinished write.
package persist
