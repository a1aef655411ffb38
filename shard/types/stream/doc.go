// Package stream implements Redis streams and their commands.
//
// A Stream consists of its entries and its consumer groups. The entries are stored in blocks, called nodes as in Redis,
// each of which is one arena record. There is no separate compact encoding.
//
// For snapshots and the replication log, a stream is a sequence of named parts: one for its metadata, and one for each
// entry, group, consumer, pending entry and idempotent ID. Every change to a part goes through a Stream method, which
// reports the change to the keyspace before making it. As in Redis, XSETID and changes that affect only consumer groups
// do not invalidate WATCH, so their handlers do not call Ctx.Changed.
//
// XREAD and XREADGROUP are implemented in package programs, using steps (internal single-key commands) that this
// package provides.
package stream
