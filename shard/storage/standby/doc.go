// Package standby keeps a copy of the shards of another node's process, in memory, which this node takes over if that
// process ends.
//
// The owner sends frames in their order: the records of its log, from a position on, and copies of its shards. Records
// of a shard count once its copy is exact, which the owner says between two records. A shard that comes by a move is
// in the log whole. See Source for the owner's side.
package standby
