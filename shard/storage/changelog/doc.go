// Package changelog implements a node's in-memory log, which orders the changes of all its shards. A goroutine that
// changes a shard appends a record before it releases the mailbox lock, so no command can depend on a change that is
// not in the log. A transaction that spans several shards is a single record.
//
// A position is the end of a record, measured in bytes from the start of the log. Readers, such as the disk store and
// the links to replicas, consume the records and report the position up to which they have stored them. The log's
// commit position is the highest position that every reader has stored. Engines tag each reply with the position that
// it depends on (reply.Writer.WaitForPosition), and the reply leaves the node only once the log is committed up to
// there.
//
// A node without readers does not write a log, which leaves an overhead of one comparison per command.
package changelog
