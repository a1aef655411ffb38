// Package changelog is a node's log of changes, in memory: the changes of all of its shards, in their
// order. The owner of a shard appends the record of its changes before it releases the shard. So no
// command can depend on a change that is not in the log. A transaction over several shards is one record.
//
// A position is the end of a record, in bytes since the log began. Readers take the records and report up
// to which position they have them safe. The log is safe up to the lowest of these positions. Engines add
// to each reply the position that it depends on (reply.Writer.After), and the reply leaves the node when
// the log is safe up to that.
//
// A node without readers has no log, which costs a comparison a command.
package changelog
