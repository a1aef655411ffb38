// Package shard runs one shard as an actor. The actor is a thin driver that feeds the messages in its mailbox to an
// engine.Engine, and other components reach it through a Handle. Commands lists all commands that engines execute, and
// Handle.Snapshot copies a shard while it keeps serving.
//
// Memory keeps a node within maxmemory by evicting keys from all of its shards. Only data counts toward the limit: the
// shards that the node serves and its replicas of other nodes' shards. All other memory is overhead and never causes
// eviction.
package shard
