// Package changelog implements a node's in-memory log, which orders the changes of all the node's shards. A goroutine
// that changes a shard appends a record before it releases the mailbox lock, so no command can depend on a change that
// is not in the log. A transaction that spans several shards is a single record.
//
// A position is the end of a record, measured in bytes from the start of the log. Readers, such as the disk store and
// the links to replicas, consume the records and acknowledge positions by calling Reader.Commit. The log's commit
// position is the highest position that every reader has acknowledged. Engines tag each reply with the position that it
// depends on (reply.Writer.WaitForPosition), and the reply leaves the node only once that position is committed.
//
// A node that needs no readers disables its log. The only remaining cost is one comparison per command.
package changelog
