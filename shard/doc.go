// Package shard runs one shard as an actor. The actor is a thin driver that feeds the messages in its mailbox to an
// engine.Engine, which it owns. Other components reach it through a Handle, in one of three ways:
//
//   - They send it a message: a command, a saga task, or a Func for a rare operation.
//   - They lock an idle shard and run the actor on their own goroutine, which is much cheaper than a message. While
//     they hold the lock, they can also inspect the shard through a View.
//   - They lock several idle shards and run a transaction on them with an InlineTxn.
//
// Commands lists all commands that engines execute, and Handle.Snapshot copies a shard while it keeps serving.
//
// Memory keeps a node within maxmemory by evicting keys from all of its shards. Only data counts toward the limit: the
// shards that the node serves and its replicas of other nodes' shards. All other memory is overhead and never causes
// eviction.
package shard
