// Package backlog keeps the recent changes of a shard until they are in the backup archive. docs/internals/backup.md
// describes how they get there.
//
// A Backlog holds the operations of the shard's log records, in log order. It is shard data: the primary appends to it
// when it logs a record, replicas do so when they apply that record, and a snapshot scan copies it along with the keys.
// All copies of a shard therefore have the same Position at the same point in the log, and a backup continues across
// failovers, moves, splits and restarts. The primary starts, trims and stops a backlog by logging an operation.
//
// A Pool limits the memory of all backlogs on a node. Its discards are not logged, so the copies of a backlog end at
// the same position but may begin at different ones.
package backlog
