// Package rounds is the leader's side of continuous backup, as a pure state machine. Package archiver carries out its
// actions and implements the nodes' side. docs/internals/backup.md describes the protocol and numbers its invariants.
//
// The Leader first opens the archive and checks that its cluster may write there. It then runs one round at a time:
//
//  1. Probe: it asks the nodes whether they are ready and whether anything has changed. A node that is silent ends the
//     round before any client has waited.
//  2. Hold: each node notes the backlog positions of its shards, and holds back output that depends on later changes.
//  3. Upload: once all nodes are holding, each releases its output and stores its changes up to those positions.
//  4. Commit: the Leader creates the next manifest.
//
// However a round ends, the Leader then announces the newest manifest to all nodes, in the form of a probe. They trim
// their backlogs and write the base backups that it asks for.
//
// Nothing depends on there being only one Leader, because only one of them can create a manifest with a given number.
package rounds
