// Package tracking implements server-assisted client-side caching (CLIENT TRACKING). Each node has one Tracker, which
// sends invalidations to clients when keys that they may have cached change.
//
// Shards record which clients, on any node, have read a key since it last changed (engine.Tracking), and report changes
// to the Tracker. Each invalidation is sent to the client's node, which queues it behind all replies that are in flight
// to that client. A client therefore never caches a value that is older than its latest invalidation.
//
// # Reliability
//
// Messages between nodes are acknowledged. If one fails, for example because a connection breaks, the receiver's
// clients must invalidate all their keys. They also do so as soon as their own node cannot reach a peer. A shard
// invalidates its keys for their readers when it moves to another node, or when it has more readers than it can track.
//
// # Ordering
//
// Invalidations caused by a forwarded command are piggybacked on its reply (peer.Piggybacker). As in Redis, clients on
// the writer's node therefore receive them before the reply to any later command. If the shard was busy, or the client
// is on a different node, they may arrive later.
//
// # Broadcast mode
//
// Clients in BCAST mode are notified of every change to keys with certain prefixes. Each node knows the prefixes that
// the clients of every other node track, and CLIENT TRACKING replies once all nodes have learned of the new prefixes.
package tracking
