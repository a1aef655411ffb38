// Package shard runs one shard as an actor. The actor is a thin driver that feeds the messages in its mailbox to an
// engine.Engine, which it owns. Other components never see the engine or the mailbox, and reach the shard
// through a Handle:
//
//   - They send it a command, a saga task or a Message.
//   - They call a method of the Handle for a rare operation: to configure it (control.go), query it (state.go), open or
//     close it (Transition), move it (move.go), seal it (Seal) or copy it (Handle.Snapshot, Scan).
//   - They lock an idle shard and run the actor on their own goroutine, which is much cheaper than a message. While
//     they hold the lock, they can also inspect the shard through a View.
//   - They lock several idle shards and run a transaction on them with an InlineTxn.
//
// Commands lists all commands that engines execute.
//
// Memory keeps a node within maxmemory by evicting keys from all of its shards. Only data counts toward the limit: the
// shards that the node serves and its replicas of other nodes' shards. All other memory is overhead and never causes
// eviction.
package shard
