// Package replay applies a node's log (package changelog) to in-memory copies of its shards. It is used to recover a
// restarted node from disk (package persist) and to keep a replica on another node up to date (package mirror). A
// Replay parses the records and hands their operations to a pool of workers, and its result is a State.
package replay
