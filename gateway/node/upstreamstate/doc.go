// Package upstreamstate holds a node's copy of the catalog's record of an import or a standby, and changes that record.
//
// The record decides whether clients may write, and whether they may read. Its Store has two invariants:
//
//  1. Each change names the version that it replaces. A delayed change therefore cannot undo a later one, and a node
//     with an outdated copy cannot change the record at all.
//  2. A change returns only when every node has applied it or has lost its lease. The caller can then delete keys, for
//     example, without any client seeing that.
package upstreamstate
