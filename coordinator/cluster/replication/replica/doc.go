// Package replica implements the rules by which a node follows the log of one primary. docs/internals/replication.md
// describes the whole protocol and numbers its invariants.
//
// Machine is a pure state machine. Its inputs are the frames from the primary and the decisions of the catalog, and its
// output is the sequence of entries that Pop returns. Package replication connects it to the link, the disk and the
// shards' data.
//
// A replica stores a record as soon as it arrives, but applies it only once it is committed. It therefore never has to
// undo anything, and all replicas of a log can end at the same position when the primary fails.
package replica
