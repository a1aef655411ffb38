// Package txn implements the shards' side of two-phase commit with presumed abort. Package commit implements the
// coordinator's side, and docs/internals/transactions.md describes the whole protocol and numbers its invariants.
//
// A transaction that writes and involves a node other than its coordinator's stores its decision in one shard, called
// its home. Every shard on which it holds locks is a participant. Each shard can play both roles, and has:
//   - Tables, which hold prepared transactions and decisions. They are shard data: like keys, they change only through
//     log records, and are part of every checkpoint, full sync and move.
//   - A Home, which issues IDs, records decisions, and delivers them until every participant has acknowledged.
//   - A Participant, which applies or undoes the transactions that are prepared on the shard.
//
// Home and Participant are pure state machines. Their inputs are method calls, messages and ticks, and they append
// their outputs to an Actions, which package engine carries out. They are created anew for each epoch of the shard, so
// everything that must survive a failover is in the Tables.
//
// Messages may be lost, duplicated, delayed and reordered. A message to another node must pass the output gate, which
// holds it until everything that the sender has logged has reached the commit position.
package txn
